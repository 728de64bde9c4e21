import { startMesh } from 'actor-mesh/server'
import { headers } from 'next/headers'
import { app } from '@/mesh'
import { signedIn } from '@/server/auth'
import { Login } from './login'
import { Session } from './session'
import './style.css'

export const metadata = { title: 'Tracker' }

/** The login appears in place of any page, so an invitation is still there afterwards. The gateway guards the data. */
export default async function Layout({ children }: LayoutProps<'/'>) {
  const { node } = await startMesh(app)
  const user = await signedIn(node, await headers())
  return (
    <html lang="en">
      <body>
        {user ? (
          <Session key={user.id} user={user.id}>
            {children}
          </Session>
        ) : (
          <Login />
        )}
      </body>
    </html>
  )
}
