// Joins the arena that is named after the # of the address. Frames come by a connection, and names and the shop by a watch.

import { createClient } from 'actor-mesh/client'
import { type Frame, MAX_LEVEL, type Player, priceOf, UPGRADES } from '../game.ts'
import type { Api } from '../server.ts'
import { Controls } from './controls.ts'
import { colourOf, Picture } from './picture.ts'

const BOTS = 'Bolt Pixel Gizmo Nova Chip Turbo Echo Fizz Widget Zap Orbit Dot Sprocket Blip Cog Neon'.split(
  ' ',
)

const element = (id: string) => document.getElementById(id)!

function play(name: string) {
  element('join').hidden = true
  element('game').hidden = false
  const client = createClient<Api>({ url: '/mesh', token: `${name}.${sessionStorage.secret}` })
  const arena = client.actor('Arena', location.hash.slice(1) || 'lobby')
  const connection = arena.connect()
  const picture = new Picture(element('canvas') as HTMLCanvasElement)
  const controls = new Controls(element('canvas'), (input) => connection.send(input))
  let trouble = ''

  connection.onStatus(({ live, end }) => {
    if (live) controls.send() // A failover may have lost the last input.
    trouble = live ? '' : (end?.reason ?? 'Another peer is taking over…')
    element('notice').textContent = trouble
  })

  connection.subscribe((frame) => {
    picture.add(frame)
    const winner = showScores(frame, picture)
    element('clock').textContent = String(Math.max(0, Math.ceil(frame.leftMs / 1000)))
    element('notice').textContent = trouble || (frame.leftMs > 0 ? '' : `${winner} wins the round!`)
  })

  const showShop = openShop((upgrade) =>
    arena.buy(upgrade).catch((error) => picture.say(error.message, picture.me)),
  )
  arena.watch.view().subscribe(({ value }) => {
    if (!value?.me) return
    picture.seat = value.me.seat
    picture.names = value.names.map((name, seat) => ({ text: name ?? BOTS[seat]!, isBot: !name }))
    showShop(value.me)
  })
}

/** Shows the best five and the player, and returns the name of the leader. */
function showScores({ balls }: Frame, { names, seat: mine }: Picture) {
  const ranking = balls.map(({ score }, seat) => ({ score, seat })).sort((a, b) => b.score - a.score)
  const rows = ranking.flatMap(({ score, seat }, rank) => {
    if (rank >= 5 && seat !== mine) return []
    const row = document.createElement('li')
    row.style.color = colourOf(seat)
    row.ariaCurrent = String(seat === mine)
    row.textContent = `${rank + 1}. ${names[seat]?.text ?? ''}`
    row.dataset.score = String(score)
    return row
  })
  element('scores').replaceChildren(...rows)
  return names[ranking[0]!.seat]?.text
}

/** Returns the function that shows a player's coins and levels. */
function openShop(buy: (upgrade: (typeof UPGRADES)[number]) => void) {
  const offers = UPGRADES.map((upgrade, n) => {
    const button = element('shop').appendChild(document.createElement('button'))
    button.onclick = () => buy(upgrade)
    addEventListener('keydown', ({ code, repeat }) => code === `Digit${n + 1}` && !repeat && button.click())
    return { upgrade, button, key: n + 1 }
  })
  return ({ coins, levels }: Player) => {
    element('coins').textContent = `${coins} coins`
    for (const { upgrade, button, key } of offers) {
      const level = levels[upgrade]
      button.textContent = `${upgrade} ${'●'.repeat(level).padEnd(MAX_LEVEL, '○')}`
      button.dataset.key = String(key)
      button.dataset.price = level < MAX_LEVEL ? String(priceOf(level)) : 'max'
      button.disabled = coins < priceOf(level)
    }
  }
}

sessionStorage.secret ??= crypto.getRandomValues(new Uint32Array(4)).join('-')
addEventListener('hashchange', () => location.reload())
element('name').focus()
element('join').onsubmit = (event) => {
  event.preventDefault()
  sessionStorage.user = (element('name') as HTMLInputElement).value
  play(sessionStorage.user)
}
if (sessionStorage.user) play(sessionStorage.user)
