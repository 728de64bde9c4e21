import { getMesh } from 'actor-mesh/next'
import { headers } from 'next/headers'
import { redirect } from 'next/navigation'
import { cache } from 'react'
import { app } from '@/mesh'
import { userOf } from '@/server/login'

/** The ID of the user who is signed in. Anybody else is sent to the login. */
export const requireUser = cache(async () => {
  const { node } = await getMesh(app)
  const user = await userOf(node, await headers())
  return user?.id ?? redirect('/login')
})
