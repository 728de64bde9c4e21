'use client'

import { useRouter } from 'next/navigation'
import { use } from 'react'
import { client } from '@/app/client'
import { Form } from '@/app/form'
import { useUserId } from '@/app/session'

export default function Invitation({ params }: PageProps<'/join/[team]/[code]'>) {
  const router = useRouter()
  const { team, code } = use(params)
  const me = client.actor('Person', useUserId())
  const join = () => me.join(team, code).then(() => router.replace(`/teams/${team}`))
  return (
    <Form action={join} button="Join" className="card stack">
      <p>You are invited to a team. Its members will see your name.</p>
    </Form>
  )
}
