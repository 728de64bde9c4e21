// What is wrong with the files of a data directory, and what its next start does about it. Nothing is repaired here.

import { join } from 'node:path'
import { anything, tryRead } from '../../../checkpoint/shapes.ts'
import { DAMAGED, readCheckedFile, readSmallFile } from '../../net/transport/checked-file.ts'
import { decodeIdentity, lostIdentity } from '../../net/transport/identity.ts'
import { readSecretFile } from '../../net/transport/secret.ts'
import { copyToUse, lostSecret, storedAccess } from '../../net/trust/credentials.ts'
import { isStoreGone, storeIsGone } from './own-store.ts'
import { IDENTITY_FILE, PEER_FILE, readMembership } from './peer-file.ts'

export interface DirectoryFinding {
  /** The next start repairs it. */
  readonly heals: boolean
  readonly text: string
}

const CHECKED_FILES = [PEER_FILE, 'access.info', 'listen.info']

/** Throws FILE_UNREADABLE. The content of the store is checked by the peer that has it open. */
export async function findingsIn(path: string): Promise<readonly DirectoryFinding[]> {
  const findings: DirectoryFinding[] = []
  const heals = (what: string): unknown =>
    findings.push({ heals: true, text: `${what}. The next start of the peer repairs that` })
  const stops = ({ message }: Error): unknown => findings.push({ heals: false, text: message })
  for (const file of CHECKED_FILES.map((name) => join(path, name)))
    if ((await readCheckedFile(file, anything)) === DAMAGED) heals(`${file} is damaged`)
  const { record, wasMember, hasOthers } = await readMembership(path, () => {})

  const identity = join(path, IDENTITY_FILE)
  const bytes = await readSmallFile(identity)
  if (bytes ? !(await decodeIdentity(bytes)) : wasMember) {
    const how = bytes ? 'damaged' : 'missing'
    if (record?.mesh) heals(`${identity} is ${how}`)
    else stops(lostIdentity(identity, how))
  }

  const secret = join(path, 'mesh.secret')
  const inFile = await readSecretFile(secret)
  const access = tryRead(storedAccess, await readCheckedFile(join(path, 'access.info'), anything))
  const how = inFile ? 'damaged' : 'missing'
  if (access && copyToUse(inFile, access)) heals(`${secret} is ${how}`)
  else if (inFile === DAMAGED) stops(lostSecret(secret))

  if (wasMember && (await isStoreGone(path))) {
    if (hasOthers) heals(`the store in ${path} is gone, but other members have replicas`)
    else stops(storeIsGone(path))
  }
  return findings
}
