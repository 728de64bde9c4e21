// A certificate for the servers of tests on the loopback interface. It needs the program `openssl`.

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { promisify } from 'node:util'

export interface Certificate {
  readonly key: string
  readonly cert: string
  /** For NODE_EXTRA_CA_CERTS of another process. */
  readonly file: string
}

/** Writes it into `directory`, under the names that MinIO expects, and has this process trust it. */
export async function trustedCertificate(directory: string): Promise<Certificate> {
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout private.key -out public.crt -addext subjectAltName=IP:127.0.0.1'
  // Each has its own name, because a client looks for the issuer by that.
  await promisify(execFile)('openssl', [...request.split(' '), '-subj', `/CN=${crypto.randomUUID()}`], {
    cwd: directory,
  })
  const file = join(directory, 'public.crt')
  const cert = await readFile(file, 'utf8')
  setDefaultCACertificates([...getCACertificates(), cert])
  return { key: await readFile(join(directory, 'private.key'), 'utf8'), cert, file }
}
