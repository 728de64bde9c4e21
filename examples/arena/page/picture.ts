// Draws the arena. Frames come twenty times a second, so the picture stays a little behind them, and blends two at a time.

import { BALL_RADIUS, distance, type Effect, FLOOR_RADIUS, type Frame, type Point, worthOf } from '../game.ts'

/** A frame and a half, so that one late frame causes no stutter. */
const DELAY_MS = 75
/** What has moved further between two frames has been put elsewhere, and does not slide there. */
const JUMP = 130
const GOLD = '#ffd24a'

type Spark = Point & { vx: number; vy: number; size: number; colour: string; life: number; text?: string }

export const colourOf = (seat: number, light = 66) => `hsl(${(175 + seat * 157.5) % 360} 90% ${light}%)`

export class Picture {
  seat = -1
  names: { text: string; isBot: boolean }[] = []
  /** Where the player's ball was last drawn. */
  me: Point = { x: 0, y: 0 }
  readonly #pen: CanvasRenderingContext2D
  #frames: Frame[] = []
  #sparks: Spark[] = []
  /** The time of the world that is shown. */
  #shownMs = 0
  #camera: Point = { x: 0, y: 0 }
  #shake = 0

  constructor(canvas: HTMLCanvasElement) {
    this.#pen = canvas.getContext('2d')!
    let last = performance.now()
    const loop = (now: number) => {
      this.#draw(Math.min(Math.max(now - last, 0), 100))
      last = now
      requestAnimationFrame(loop)
    }
    requestAnimationFrame(loop)
  }

  add(frame: Frame) {
    // A new host goes on from the last checkpoint, so the time can go back.
    const earlier = this.#frames.filter(({ timeMs }) => timeMs < frame.timeMs)
    this.#frames = [...earlier.slice(-10), frame]
  }

  say(text: string, { x, y }: Point, colour = '#fff') {
    this.#sparks.push({ x, y: y - 50, vx: 0, vy: -120, size: 30, colour, life: 1, text })
  }

  #draw(ms: number) {
    const frames = this.#frames
    const newest = frames.at(-1)
    if (!newest) return
    const lag = newest.timeMs - DELAY_MS - this.#shownMs
    this.#shownMs += Math.abs(lag) > 200 ? lag : ms * (1 + lag / 400)
    while (frames[1] && frames[1].timeMs <= this.#shownMs) {
      frames.shift()
      for (const effect of frames[0]!.effects) this.#burst(effect)
    }
    const [from, to = from] = frames as [Frame, Frame?]
    const part = Math.max(0, Math.min(1, (this.#shownMs - from.timeMs) / (to.timeMs - from.timeMs || 1)))
    const blend = (a: Point, b: Point) =>
      distance(a, b) > JUMP ? a : { x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part }

    this.#aimCamera(ms)
    this.#drawFloor(from.floor + (to.floor - from.floor) * part)
    if (from.leftMs > 0)
      for (const [n, coin] of from.coins.entries()) this.#drawCoin(blend(coin, to.coins[n]!), n)
    const best = Math.max(1, ...from.balls.map(({ score }) => score))
    for (const [seat, ball] of from.balls.entries()) {
      const next = to.balls[seat]!
      const at = blend(ball, next)
      if (seat === this.seat) this.me = at
      this.#drawBall(
        { ...ball, ...at },
        seat,
        { x: next.x - ball.x, y: next.y - ball.y },
        ball.score === best,
      )
    }
    this.#drawSparks(ms / 1000)
  }

  /** Shows the whole floor. On a small screen, the camera follows the player instead. */
  #aimCamera(ms: number) {
    const { canvas } = this.#pen
    const ratio = Math.min(devicePixelRatio, 2)
    const [width, height] = [Math.round(innerWidth * ratio), Math.round(innerHeight * ratio)]
    if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height })
    const whole = Math.min(width, height) / (2 * FLOOR_RADIUS + 90)
    const scale = Math.max(whole, 0.55 * ratio)
    this.#shake *= Math.exp(-ms / 90)
    for (const axis of ['x', 'y'] as const) {
      const goal = this.me[axis] * Math.min(1, 1.5 * (1 - whole / scale))
      this.#camera[axis] += (goal - this.#camera[axis]) * (ms / 150) + (Math.random() - 0.5) * this.#shake
    }
    this.#pen.reset()
    this.#pen.translate(width / 2 - this.#camera.x * scale, height / 2 - this.#camera.y * scale)
    this.#pen.scale(scale, scale)
    this.#pen.textAlign = 'center'
  }

  #drawFloor(radius: number) {
    const centre = { x: 0, y: 0 }
    const rim = radius < FLOOR_RADIUS ? '#ff5c8a' : '#5ce1ff'
    this.#disc({ x: 0, y: 22 }, radius, '#0d1030')
    this.#disc(centre, radius, '#1c2152')
    for (let ring = 100; ring < radius; ring += 130) this.#ring(centre, ring, '#ffffff0c', 3)
    this.#ring(centre, radius, `${rim}22`, 26)
    this.#ring(centre, radius, rim, 5)
  }

  #drawCoin(at: Point, n: number) {
    const isGem = worthOf(n) > 1
    const radius = (isGem ? 16 : 9) + Math.sin(this.#shownMs / 160 + n)
    const colour = isGem ? '#ff7bf0' : GOLD
    this.#disc(at, radius * 1.9, `${colour}1c`)
    this.#disc(at, radius, colour)
    this.#ring(at, radius * 0.55, '#00000038', 2)
  }

  #drawBall(ball: Frame['balls'][number], seat: number, motion: Point, isLeader: boolean) {
    const { x, y, charge, isOut } = ball
    const isMine = seat === this.seat
    const name = this.names[seat]
    if (isOut) return this.#ring(ball, BALL_RADIUS, colourOf(seat, isMine ? 85 : 35), 3)
    if (charge < 22) this.#sparks.push({ x, y, vx: 0, vy: 0, size: 40, colour: colourOf(seat), life: 0.35 })
    this.#disc({ x, y: y + 7 }, BALL_RADIUS, '#00000050')
    this.#disc(ball, BALL_RADIUS, colourOf(seat, 46))
    this.#disc({ x, y: y - 3 }, BALL_RADIUS - 3, colourOf(seat))
    const speed = Math.max(8, distance(motion))
    const look = { x: motion.x / speed, y: motion.y / speed }
    for (const side of [-8, 8]) {
      this.#disc({ x: x + side + look.x * 6, y: y - 4 + look.y * 6 }, 7, '#fff')
      this.#disc({ x: x + side + look.x * 9, y: y - 4 + look.y * 9 }, 3.5, '#14173a')
    }
    if (isMine) this.#ring(ball, BALL_RADIUS + 8, charge < 100 ? '#ffffff70' : '#fff', 4, charge / 100)
    this.#write(name?.text ?? '', { x, y: y + 52 }, isMine ? 22 : 17, name?.isBot ? '#ffffff60' : '#fff')
    if (isLeader) this.#write('★', { x, y: y - 32 }, 32, GOLD)
  }

  #burst({ kind, seat, points, x, y }: Effect) {
    const count = { coin: 5, bump: 14, fall: 26, knockout: 0 }[kind]
    const colour = { coin: GOLD, bump: '#fff', fall: colourOf(seat), knockout: GOLD }[kind]
    for (let n = 0; n < count; n++) {
      const [angle, speed] = [Math.random() * 2 * Math.PI, 100 + Math.random() * count * 22]
      const [vx, vy] = [Math.cos(angle) * speed, Math.sin(angle) * speed]
      this.#sparks.push({ x, y, vx, vy, size: 3 + count / 4, colour, life: 0.8 })
    }
    if (kind !== 'coin' && distance({ x, y }, this.me) < 3 * BALL_RADIUS) this.#shake = 14
    if (seat !== this.seat || points === 0) return
    const text = `${kind === 'knockout' ? 'Knockout! ' : ''}${points > 0 ? '+' : ''}${points}`
    this.say(text, { x, y }, points > 0 ? GOLD : '#ff5c8a')
  }

  #drawSparks(seconds: number) {
    this.#sparks = this.#sparks.filter(({ life }) => life > 0)
    for (const spark of this.#sparks) {
      this.#pen.globalAlpha = spark.life
      if (spark.text) this.#write(spark.text, spark, spark.size, spark.colour)
      else this.#disc(spark, spark.size * (spark.life + 0.2), spark.colour)
      spark.x += spark.vx * spark.life * seconds
      spark.y += spark.vy * spark.life * seconds
      spark.life -= (spark.text ? 0.9 : 1.6) * seconds
    }
  }

  #disc({ x, y }: Point, radius: number, colour: string) {
    this.#pen.fillStyle = colour
    this.#pen.beginPath()
    this.#pen.arc(x, y, radius, 0, 2 * Math.PI)
    this.#pen.fill()
  }

  #ring({ x, y }: Point, radius: number, colour: string, width: number, turns = 1) {
    this.#pen.strokeStyle = colour
    this.#pen.lineWidth = width
    this.#pen.beginPath()
    this.#pen.arc(x, y, radius, -Math.PI / 2, (2 * turns - 0.5) * Math.PI)
    this.#pen.stroke()
  }

  #write(text: string, { x, y }: Point, size: number, colour: string) {
    this.#pen.fillStyle = colour
    this.#pen.font = `700 ${size}px system-ui, sans-serif`
    this.#pen.fillText(text, x, y)
  }
}
