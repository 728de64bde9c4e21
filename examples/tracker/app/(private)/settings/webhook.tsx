'use client'

import { useWatch } from 'actor-mesh/react'
import { client } from '../../client'
import { Form } from '../../form'

export function Webhook({ user }: { user: string }) {
  const me = client.actor('User', user)
  const webhook = useWatch(me.watch.profile()).value?.webhook
  return webhook ? (
    <Form action={() => me.setWebhook(null)} button="Remove" className="row quiet">
      <dl>
        <dt>URL</dt>
        <dd>{webhook.url}</dd>
        <dt>Secret</dt>
        <dd>{webhook.secret}</dd>
      </dl>
    </Form>
  ) : (
    <Form action={(fields) => me.setWebhook(fields.get('url') as string)} button="Save" className="row">
      <input name="url" type="url" aria-label="URL" placeholder="https://example.com/hooks" required />
    </Form>
  )
}
