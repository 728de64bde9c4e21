'use client'

import { ClientError } from 'actor-mesh/client'
import { type FormEvent, type ReactNode, useRef, useState, useTransition } from 'react'
import { AuthError } from './client'

export type Fields = Record<string, string>

type Props = {
  /** `key` stays the same until the form is edited or has succeeded, so a second try can be recognised. */
  action(fields: Fields, key: string): Promise<unknown>
  button: string
  /** A question that the user has to confirm first. */
  ask?: string
  className?: string
  children?: ReactNode
}

/** A form that shows what went wrong, and keeps its input then. */
export function Form({ action, button, ask, className, children }: Props) {
  const key = useRef<string>(undefined)
  const [problem, setProblem] = useState<string>()
  const [pending, startTransition] = useTransition()

  function submit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault()
    if (ask && !confirm(ask)) return
    const form = event.currentTarget
    const fields = Object.fromEntries(new FormData(form)) as Fields
    startTransition(async () => {
      try {
        key.current ??= crypto.randomUUID()
        await action(fields, key.current)
        setProblem(undefined)
        key.current = undefined
        form.reset()
      } catch (error) {
        const isExplained = error instanceof ClientError || error instanceof AuthError
        setProblem(isExplained ? error.message : 'There was no answer. Please try again.')
      }
    })
  }

  return (
    // With "dialog", a browser sends nothing by itself before the script has loaded.
    <form method="dialog" className={className} onSubmit={submit} onChange={() => (key.current = undefined)}>
      {children}
      <button type="submit" disabled={pending}>
        {button}
      </button>
      {problem && <p role="alert">{problem}</p>}
    </form>
  )
}
