'use server'

import { PublicError } from 'actor-mesh'
import { getMesh } from 'actor-mesh/next'
import { cookies, headers } from 'next/headers'
import { redirect } from 'next/navigation'
import { z } from 'zod'
import { app } from '@/mesh'
import * as login from '@/server/login'
import { requireUser } from './user'

const Credentials = z.object({
  email: z.email('That is no address.').max(254).toLowerCase(),
  password: z.string().min(10, 'A password has at least ten characters.').max(200),
})

export async function enter(form: FormData) {
  const { data, error } = Credentials.safeParse(Object.fromEntries(form))
  if (error) return { refusal: error.issues[0].message }
  const { node } = await getMesh(app)
  try {
    const cookie = await (form.has('new') ? login.signUp : login.signIn)(node, data.email, data.password)
    const jar = await cookies()
    jar.set({ ...cookie, httpOnly: true, sameSite: 'lax', secure: process.env.NODE_ENV === 'production' })
  } catch (error) {
    return refusalOf(error)
  }
  redirect('/')
}

export async function signOut() {
  await login.signOut(await getMesh(app), await headers())
  await forgetSession()
}

export async function deleteAccount(form: FormData) {
  const user = await requireUser()
  try {
    await login.deleteAccount(await getMesh(app), user, String(form.get('password')))
  } catch (error) {
    return refusalOf(error)
  }
  await forgetSession()
}

async function forgetSession() {
  const jar = await cookies()
  jar.delete(login.COOKIE)
  redirect('/login')
}

function refusalOf(error: unknown) {
  if (error instanceof PublicError) return { refusal: error.message }
  throw error
}
