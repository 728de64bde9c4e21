'use client'

import { useWatch } from 'actor-mesh/react'
import { useEffect } from 'react'
import { client } from '../client'

/** Shows who is signed in, and whether the page is live. It leaves the page when the login has ended. */
export function Account({ user }: { user: string }) {
  useEffect(() => client.loginChanged(), [])
  const { value, live, error } = useWatch(client.actor('User', user).watch.profile())
  useEffect(() => {
    if (error?.code === 'UNAUTHENTICATED' || error?.code === 'FORBIDDEN') location.replace('/')
  }, [error])
  return (
    <span className={live ? 'account live' : 'account'} title={live ? 'Live' : 'Connecting'}>
      {value?.email}
    </span>
  )
}
