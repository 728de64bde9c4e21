import type { ClientError } from 'actor-mesh/client'

/** Stands in for a watch that has no value. */
export function Waiting({ error }: { error?: ClientError }) {
  const isGone = error?.status === 404 || error?.status === 410
  return <p className="hint">{isGone ? 'This does not exist any more.' : (error?.message ?? 'Loading…')}</p>
}
