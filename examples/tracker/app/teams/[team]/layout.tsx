'use client'

import { useWatch } from 'actor-mesh/react'
import Link from 'next/link'
import { use } from 'react'
import { client } from '@/app/client'
import { Time } from '@/app/time'
import { Waiting } from '@/app/waiting'

export default function Team({ params, children }: LayoutProps<'/teams/[team]'>) {
  const { team } = use(params)
  const { value, error } = useWatch(client.actor('Team', team).watch.view())
  if (!value) return <Waiting error={error} />

  const { name, members, report } = value
  return (
    <>
      <div className="title">
        <h1>
          <Link href={`/teams/${team}`}>{name}</Link>
        </h1>
        <small>{members.length === 1 ? '1 member' : `${members.length} members`}</small>
        <Link href={`/teams/${team}/settings`}>Settings</Link>
      </div>
      {children}
      {report && (
        <p className="hint report">
          Report of <Time at={report.at} />: {report.closed} closed in a day, {report.open} still open.
        </p>
      )}
    </>
  )
}
