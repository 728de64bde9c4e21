// One metric: its current value, and its last minutes.

import { useEffect, useRef, useState } from 'preact/hooks'
import Plot from 'uplot'
import { html } from './html.js'
import { time } from './words.js'

const HEIGHT = 130
/** Readable on light and on dark, because a canvas does not follow the style. */
const AXIS = { stroke: '#838899', font: '11px system-ui', ticks: { show: false } }

const minuteOf = (seconds) => new Date(seconds * 1000).toLocaleTimeString([], { timeStyle: 'short' })
const compact = new Intl.NumberFormat('en', { notation: 'compact' }).format

/** `times` are in seconds. `inWords` makes a text of a value. */
export function Chart({ title, times, values, colour, inWords }) {
  const place = useRef(null)
  const plot = useRef(null)
  const [pointed, setPointed] = useState(null)
  useEffect(() => {
    const element = place.current
    const size = () => ({ width: element.clientWidth, height: HEIGHT })
    const options = {
      ...size(),
      legend: { show: false },
      cursor: { y: false, drag: { x: false } },
      hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx)] },
      axes: [
        {
          ...AXIS,
          size: 22,
          space: 70,
          incrs: [60, 120, 300, 600],
          grid: { show: false },
          values: (_, all) => all.map(minuteOf),
        },
        { ...AXIS, size: 34, grid: { stroke: '#8882', width: 1 }, values: (_, all) => all.map(compact) },
      ],
      scales: { y: { range: (_plot, _least, most) => [0, most * 1.15 || 1] } },
      series: [{}, { stroke: colour, fill: `${colour}22`, width: 2, points: { show: false } }],
    }
    plot.current = new Plot(options, [[], []], element)
    const observer = new ResizeObserver(() => plot.current.setSize(size()))
    observer.observe(element)
    return () => {
      observer.disconnect()
      plot.current.destroy()
    }
  }, [])
  useEffect(() => plot.current.setData([times, values]), [times, values])
  const value = values.at(pointed ?? -1) ?? null
  return html`<section>
    <h2 class="label">${title}</h2>
    <p class="metric">
      ${value === null ? '–' : inWords(value)}
      <small>${times[pointed] ? time(times[pointed] * 1000) : `peak ${inWords(Math.max(...values))}`}</small>
    </p>
    <div class="chart" ref=${place} aria-hidden="true"></div>
  </section>`
}
