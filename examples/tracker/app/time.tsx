const format = new Intl.DateTimeFormat('en', {
  month: 'short',
  day: 'numeric',
  hour: 'numeric',
  minute: '2-digit',
})

export const Time = ({ at }: { at: Date }) => <time dateTime={at.toISOString()}>{format.format(at)}</time>
