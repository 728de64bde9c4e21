'use client'

import { ClientError } from 'actor-mesh/client'
import { unstable_rethrow } from 'next/navigation'
import { type FormEvent, type ReactNode, useRef, useState, useTransition } from 'react'

type Props = {
  /** `key` stays the same until the form is edited or has succeeded, so a second try can be recognised. */
  action(fields: FormData, key: string): Promise<{ refusal: string } | undefined> | Promise<void>
  button: string
  className?: string
  children?: ReactNode
}

/** A form that shows what went wrong, and keeps its input then. */
export function Form({ action, button, className, children }: Props) {
  const key = useRef<string>(undefined)
  const [problem, setProblem] = useState<string>()
  const [pending, startTransition] = useTransition()

  function submit(event: FormEvent<HTMLFormElement>) {
    event.preventDefault()
    const form = event.currentTarget
    const fields = new FormData(form)
    startTransition(async () => {
      try {
        key.current ??= crypto.randomUUID()
        const answer = await action(fields, key.current)
        setProblem(answer?.refusal)
        if (answer?.refusal) return
        key.current = undefined
        form.reset()
      } catch (error) {
        unstable_rethrow(error) // a redirect
        setProblem(error instanceof ClientError ? error.message : 'There was no answer. Please try again.')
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
