// Turns the errors of transport and store into those of the public catalogue.

import { StoreError } from '../../checkpoint/store/errors.ts'
import {
  BadInputError,
  DataDirectoryError,
  IncompatibleVersionError,
  JoinFailedError,
  PortInUseError,
  WrongSecretError,
} from '../api/errors.ts'
import { TransportError } from '../net/transport/index.ts'

/** The public error for anything that was thrown while a node started. */
export function meshErrorOf(error: unknown): unknown {
  if (error instanceof StoreError)
    return new DataDirectoryError('DATA_DIR_UNREADABLE', error.message, { cause: error })
  if (!(error instanceof TransportError)) return error
  const options = { cause: error }
  switch (error.code) {
    case 'PORT_IN_USE':
      return new PortInUseError(error.message, options)
    case 'WRONG_SECRET':
    case 'EXPELLED':
    case 'INVITE_USED':
    case 'INVITE_EXPIRED':
    case 'INVITE_WITHDRAWN':
      return new WrongSecretError(error.message, options)
    case 'OTHER_MESH':
      return new DataDirectoryError('DATA_DIR_OTHER_MESH', error.message, options)
    case 'FILE_UNREADABLE':
      return new DataDirectoryError('DATA_DIR_UNREADABLE', error.message, options)
    case 'BAD_ADDRESS':
    case 'BAD_INVITE':
    case 'BAD_SECRET':
      return new BadInputError(error.message, options)
    case 'INCOMPATIBLE_VERSION':
      return new IncompatibleVersionError(error.message, options)
    case 'NOT_A_MESH_PEER':
    case 'UNREACHABLE':
    case 'STOPPED':
      return new JoinFailedError(error.message, options)
  }
}
