// Turns the errors of transport and store into those of the public catalogue.

import { StoreError } from '../../checkpoint/store/errors.ts'
import { MeshError } from '../api/errors.ts'
import { TransportError } from '../net/transport/index.ts'

/** The public error for anything that was thrown while a node started. */
export function meshErrorOf(error: unknown): unknown {
  if (error instanceof StoreError)
    return new MeshError('DATA_DIR_UNREADABLE', error.message, { cause: error })
  if (!(error instanceof TransportError)) return error
  const options = { cause: error }
  switch (error.code) {
    case 'PORT_IN_USE':
      return new MeshError('PORT_IN_USE', error.message, options)
    case 'WRONG_SECRET':
    case 'EXPELLED':
    case 'INVITE_USED':
    case 'INVITE_EXPIRED':
    case 'INVITE_WITHDRAWN':
      return new MeshError('WRONG_SECRET', error.message, options)
    case 'OTHER_MESH':
      return new MeshError('DATA_DIR_OTHER_MESH', error.message, options)
    case 'FILE_UNREADABLE':
      return new MeshError('DATA_DIR_UNREADABLE', error.message, options)
    case 'CHANGED_LIBP2P':
      return new MeshError('UNSUPPORTED_PLATFORM', error.message, options)
    case 'BAD_ADDRESS':
    case 'BAD_INVITE':
    case 'BAD_SECRET':
      return new MeshError('BAD_INPUT', error.message, options)
    case 'INCOMPATIBLE_VERSION':
      return new MeshError('INCOMPATIBLE_VERSION', error.message, options)
    case 'NOT_A_MESH_PEER':
    case 'UNREACHABLE':
    case 'STOPPED':
      return new MeshError('JOIN_FAILED', error.message, options)
  }
}
