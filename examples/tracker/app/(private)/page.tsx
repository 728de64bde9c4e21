import { requireUser } from '../user'
import { Tickets } from './tickets'

export default async function Page() {
  return <Tickets user={await requireUser()} />
}
