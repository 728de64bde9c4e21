import { startMesh } from 'actor-mesh/server'
import { app } from '@/mesh'

export async function GET(request: Request) {
  const { node } = await startMesh(app)
  return node.services.auth.handler(request)
}

export const POST = GET
