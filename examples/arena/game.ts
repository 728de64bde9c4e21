// The rules of the game, which know nothing of the mesh. Balls roll on a round floor around (0, 0), which shrinks during a round.

export const SEATS = 16
export const BALL_RADIUS = 24
export const FLOOR_RADIUS = 520
export const UPGRADES = ['speed', 'magnet', 'weight'] as const
export const MAX_LEVEL = 4

const ROUND_MS = 60_000
const BREAK_MS = 5000
const SHRINK_MS = 25_000
const DASH_MS = 300
const RECHARGE_MS = 1400
const FALL_MS = 1500
const COINS = 22
/** In a longer step, a dashing ball could pass through another one. */
const STEP_MS = 34

export type Upgrade = (typeof UPGRADES)[number]
export type Point = { x: number; y: number }
export type Input = Point & { dash: boolean }
export type Player = { name: string; seat: number; coins: number; levels: Record<Upgrade, number> }
export type Effect = Point & { kind: 'coin' | 'bump' | 'fall' | 'knockout'; seat: number; points: number }
export type Frame = ReturnType<typeof frameOf>

type Ball = ReturnType<typeof newBall>
type World = ReturnType<typeof newWorld>
/** By seat. A bot has no player. */
type Seated = readonly (Player | undefined)[]

export const priceOf = (level: number) => (level < MAX_LEVEL ? 5 * (level + 1) ** 2 : Infinity)
/** The first coin is a gem. */
export const worthOf = (coin: number) => (coin === 0 ? 5 : 1)
export const distance = (a: Point, b: Point = { x: 0, y: 0 }) => Math.hypot(a.x - b.x, a.y - b.y)

const polar = (turns: number, length: number) => ({
  x: Math.cos(2 * Math.PI * turns) * length,
  y: Math.sin(2 * Math.PI * turns) * length,
})
const newCoin = (floor: number) => polar(Math.random(), Math.sqrt(Math.random()) * (floor - 40))
const startOf = (seat: number) => ({ ...polar(seat / SEATS, 240), vx: 0, vy: 0 })
/** Negative in the break after a round. */
const leftMsOf = (world: World) => ROUND_MS - (world.timeMs % (ROUND_MS + BREAK_MS))
const floorOf = (world: World) =>
  FLOOR_RADIUS - 180 * Math.min(1, Math.max(0, 1 - leftMsOf(world) / SHRINK_MS))

function direction(from: Point, to: Point): Point {
  const length = distance(from, to) || 1
  return { x: (to.x - from.x) / length, y: (to.y - from.y) / length }
}

export function newPlayer(name: string): Player {
  return { name, seat: -1, coins: 15, levels: { speed: 0, magnet: 0, weight: 0 } }
}

export function newBall(seat: number) {
  const past = -10_000
  return { ...startOf(seat), aimX: 0, aimY: 0, score: 0, dashedAt: past, fellAt: past, hitAt: past, hitBy: 0 }
}

export function newWorld() {
  return {
    timeMs: 0,
    balls: Array.from({ length: SEATS }, (_, seat) => newBall(seat)),
    coins: Array.from({ length: COINS }, () => newCoin(FLOOR_RADIUS)),
  }
}

export function steer({ balls, timeMs }: World, seat: number, { x, y, dash }: Input): void {
  const ball = balls[seat]!
  const length = Math.hypot(x, y)
  ball.aimX = x / Math.max(1, length)
  ball.aimY = y / Math.max(1, length)
  if (!dash || timeMs - ball.dashedAt < RECHARGE_MS || timeMs - ball.fellAt < FALL_MS) return
  const heading = direction({ x: 0, y: 0 }, length > 0 ? { x, y } : { x: ball.vx, y: ball.vy })
  Object.assign(ball, { vx: 760 * heading.x, vy: 760 * heading.y, dashedAt: timeMs })
}

/** Moves the world on, and returns its picture. After a pause, the world goes on where it was. */
export function advance(world: World, seated: Seated, elapsedMs: number): Frame {
  const effects: Effect[] = []
  const ms = Math.min(elapsedMs, 150)
  const steps = Math.ceil(ms / STEP_MS)
  const wasBreak = leftMsOf(world) <= 0
  for (let seat = 0; seat < SEATS; seat++) if (!seated[seat]) steer(world, seat, botInput(world, seat))
  for (let step = 0; step < steps; step++) {
    world.timeMs += ms / steps
    roll(world, seated, ms / steps / 1000, effects)
    collide(world, seated, effects)
  }
  if (leftMsOf(world) > 0) {
    if (wasBreak) for (const ball of world.balls) ball.score = 0
    collect(world, seated, ms / 1000, effects)
  }
  return frameOf(world, effects)
}

/** Each ball that is not falling, with the place where it is now. */
function onFloor({ balls, timeMs }: World) {
  return balls.flatMap((ball, seat) =>
    timeMs - ball.fellAt < FALL_MS ? [] : { ball, seat, x: ball.x, y: ball.y },
  )
}

/** Changes a score, except in the break. A gain also goes into the player's purse, which no other ball can take from. */
function award(world: World, seated: Seated, seat: number, points: number): number {
  if (leftMsOf(world) <= 0) return 0
  world.balls[seat]!.score += points
  const player = seated[seat]
  if (player && points > 0) player.coins += points
  return points
}

function botInput(world: World, seat: number): Input {
  const { x, y } = world.balls[seat]!
  const here = { x, y }
  if (distance(here) > floorOf(world) - 45) return { ...direction(here, { x: 0, y: 0 }), dash: false }
  // About twice a second, a bot looks at any other ball, and attacks it if it is near.
  const other = world.balls[(seat + 1 + Math.floor(Math.random() * (SEATS - 1))) % SEATS]!
  if (Math.random() < 0.1 && distance(here, other) < 130) return { ...direction(here, other), dash: true }
  // A bot sees only a third of the coins, so bots spread out, and a person can beat them.
  const [coin] = world.coins
    .filter((_, n) => (n + seat) % 3 === 0)
    .sort((a, b) => distance(here, a) - distance(here, b))
  const heading = direction(here, coin!)
  return { x: 0.5 * heading.x, y: 0.5 * heading.y, dash: false }
}

function roll(world: World, seated: Seated, seconds: number, effects: Effect[]): void {
  const friction = Math.exp(-3.4 * seconds)
  const floor = floorOf(world)
  for (const { ball, seat, x, y } of onFloor(world)) {
    if (distance({ x, y }) > floor + BALL_RADIUS / 2) {
      effects.push({
        kind: 'fall',
        seat,
        x,
        y,
        points: award(world, seated, seat, -Math.ceil(ball.score / 3)),
      })
      if (world.timeMs - ball.hitAt < 2000)
        effects.push({
          kind: 'knockout',
          seat: ball.hitBy,
          x,
          y,
          points: award(world, seated, ball.hitBy, 5),
        })
      Object.assign(ball, startOf(seat), { fellAt: world.timeMs })
      continue
    }
    const push = 1000 * (1 + 0.12 * (seated[seat]?.levels.speed ?? 0)) * seconds
    ball.vx = (ball.vx + ball.aimX * push) * friction
    ball.vy = (ball.vy + ball.aimY * push) * friction
    ball.x = x + ball.vx * seconds
    ball.y = y + ball.vy * seconds
  }
}

function collide(world: World, seated: Seated, effects: Effect[]): void {
  const isDashing = (ball: Ball) => world.timeMs - ball.dashedAt < DASH_MS
  const massOf = (ball: Ball, seat: number) =>
    (1 + 0.4 * (seated[seat]?.levels.weight ?? 0)) * (isDashing(ball) ? 2.5 : 1)
  const rolling = onFloor(world)
  for (const a of rolling)
    for (const b of rolling) {
      if (a.seat >= b.seat || distance(a, b) >= 2 * BALL_RADIUS) continue
      const normal = direction(a, b)
      const overlap = 2 * BALL_RADIUS - distance(a, b)
      const impact = Math.max(0, (a.ball.vx - b.ball.vx) * normal.x + (a.ball.vy - b.ball.vy) * normal.y)
      const share = massOf(b.ball, b.seat) / (massOf(a.ball, a.seat) + massOf(b.ball, b.seat))
      for (const [{ ball, seat, x, y }, other, part] of [
        [a, b, -share],
        [b, a, 1 - share],
      ] as const) {
        ball.x += normal.x * overlap * part
        ball.y += normal.y * overlap * part
        ball.vx += normal.x * impact * part * 2
        ball.vy += normal.y * impact * part * 2
        if (impact < 100) continue
        Object.assign(ball, { hitAt: world.timeMs, hitBy: other.seat })
        if (!isDashing(other.ball)) continue
        const loot = Math.min(3, ball.score)
        award(world, seated, seat, -loot)
        effects.push({ kind: 'bump', seat: other.seat, x, y, points: award(world, seated, other.seat, loot) })
      }
    }
}

function collect(world: World, seated: Seated, seconds: number, effects: Effect[]): void {
  const floor = floorOf(world)
  const rolling = onFloor(world).map((it) => ({ ...it, magnet: seated[it.seat]?.levels.magnet ?? 0 }))
  world.coins.forEach(({ x, y }, n) => {
    const coin = { x, y }
    const taker = rolling.find((it) => distance(it, coin) < BALL_RADIUS + 14)
    const puller = rolling.find((it) => it.magnet > 0 && distance(it, coin) < 55 + 25 * it.magnet)
    if (taker)
      effects.push({
        kind: 'coin',
        seat: taker.seat,
        x,
        y,
        points: award(world, seated, taker.seat, worthOf(n)),
      })
    if (taker || distance(coin) > floor) world.coins[n] = newCoin(floor)
    else if (puller) {
      const pull = direction(coin, puller)
      world.coins[n] = { x: x + pull.x * 320 * seconds, y: y + pull.y * 320 * seconds }
    }
  })
}

function frameOf(world: World, effects: Effect[]) {
  const { timeMs } = world
  const rounded = ({ x, y }: Point) => ({ x: Math.round(x), y: Math.round(y) })
  return {
    timeMs,
    leftMs: leftMsOf(world),
    floor: floorOf(world),
    balls: world.balls.map((ball) => ({
      ...rounded(ball),
      score: ball.score,
      /** From 0 at a dash to 100 when the next one is ready. */
      charge: Math.min(100, Math.round((100 * (timeMs - ball.dashedAt)) / RECHARGE_MS)),
      isOut: timeMs - ball.fellAt < FALL_MS,
    })),
    coins: world.coins.map(rounded),
    effects,
  }
}
