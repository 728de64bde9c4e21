import { getMesh } from 'actor-mesh/next'
import { app } from '@/mesh'

export async function GET(request: Request) {
  const { node } = await getMesh(app)
  return node.services.auth.handler(request)
}

export const POST = GET
