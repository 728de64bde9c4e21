import { requireUser } from '../user.ts'
import { Tickets } from './tickets.tsx'

export default async function Page() {
  return <Tickets user={await requireUser()} />
}
