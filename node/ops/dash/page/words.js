// Numbers and times for people.

export const duration = (ms) => {
  if (ms < 1) return `${ms.toFixed(2)} ms`
  if (ms < 1000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`
  if (ms < 60_000) return `${(ms / 1000).toFixed(ms < 10_000 ? 1 : 0)} s`
  if (ms < 3_600_000) return `${Math.round(ms / 60_000)} min`
  return ms < 48 * 3_600_000 ? `${(ms / 3_600_000).toFixed(1)} h` : `${Math.round(ms / 86_400_000)} days`
}

export const rate = (perSecond) =>
  perSecond === 0 ? '0' : perSecond < 10 ? perSecond.toFixed(1) : Math.round(perSecond).toLocaleString('en')

export const bytes = (count) => {
  const units = ['B', 'KB', 'MB', 'GB', 'TB']
  let n = 0
  for (let rest = count; rest >= 1000 && n < units.length - 1; rest /= 1000) n++
  const size = count / 1000 ** n
  return `${n === 0 || size >= 100 ? Math.round(size) : size.toFixed(1)} ${units[n]}`
}

/** Without the date, if that is today's. */
export const time = (at) => {
  if (at === undefined) return ''
  const date = new Date(at)
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString()
}

export const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}.`

export const plural = (count, one, many = `${one}s`) =>
  `${count.toLocaleString('en')} ${count === 1 ? one : many}`
