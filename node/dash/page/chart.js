import { useEffect, useRef } from 'preact/hooks'
import Plot from 'uplot'
import { html } from './html.js'

const HEIGHT = 160

const clockTime = (seconds) => new Date(seconds * 1000).toLocaleTimeString()

/** Calls and errors a second over the last ten minutes. */
export function Chart({ rates }) {
  const place = useRef(null)
  const plot = useRef(null)
  useEffect(() => {
    const element = place.current
    const colour = (name) => getComputedStyle(element).getPropertyValue(name)
    const draw = () => {
      plot.current?.destroy()
      const axis = {
        stroke: () => colour('color'),
        grid: { stroke: '#8883', width: 1 },
        ticks: { show: false },
      }
      plot.current = new Plot(
        {
          width: element.clientWidth,
          height: HEIGHT,
          legend: { show: false },
          axes: [
            { ...axis, space: 90, values: (_plot, times) => times.map(clockTime) },
            { ...axis, size: 50 },
          ],
          scales: { y: { range: (_plot, _least, most) => [0, Math.max(1, most * 1.1)] } },
          series: [
            {},
            { label: 'calls/s', stroke: '#3b82f6', width: 2, fill: '#3b82f622', points: { show: false } },
            { label: 'errors/s', stroke: '#e5484d', width: 2, points: { show: false } },
          ],
        },
        plot.current?.data ?? [[], [], []],
        element,
      )
    }
    draw()
    const dark = matchMedia('(prefers-color-scheme: dark)')
    const size = new ResizeObserver(() =>
      plot.current.setSize({ width: element.clientWidth, height: HEIGHT }),
    )
    dark.addEventListener('change', draw)
    size.observe(element)
    return () => {
      dark.removeEventListener('change', draw)
      size.disconnect()
      plot.current.destroy()
    }
  }, [])
  useEffect(() => plot.current.setData(rates), [rates])
  return html`<div ref=${place} aria-hidden="true"></div>`
}
