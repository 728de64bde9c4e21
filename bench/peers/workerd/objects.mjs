// The counter, the chat and the game of ../../live/server.ts as Durable Objects, with SQLite and hibernating WebSockets.
// workerd holds each answer and each message back until the writes before it are synced.

import { DurableObject } from 'cloudflare:workers'

export class Counter extends DurableObject {
  fetch() {
    const { kv } = this.ctx.storage
    const count = (kv.get('count') ?? 0) + 1
    kv.put('count', count)
    return Response.json(count)
  }
}

class Room extends DurableObject {
  fetch() {
    const { 0: client, 1: socket } = new WebSocketPair()
    this.ctx.acceptWebSocket(socket)
    this.welcome(socket)
    return new Response(null, { status: 101, webSocket: client })
  }
  webSocketClose(socket) {
    socket.close()
  }
  broadcast(message) {
    const text = JSON.stringify(message)
    for (const socket of this.ctx.getWebSockets()) socket.send(text)
  }
}

export class Chat extends Room {
  #sql = this.ctx.storage.sql

  welcome(socket) {
    this.#sql.exec('CREATE TABLE IF NOT EXISTS messages (n INTEGER PRIMARY KEY, text TEXT)')
    socket.send(JSON.stringify(this.#sql.exec('SELECT COUNT(*) AS n FROM messages').one()))
  }
  webSocketMessage(_socket, json) {
    const { text } = JSON.parse(json)
    this.broadcast(this.#sql.exec('INSERT INTO messages (text) VALUES (?) RETURNING n, text', text).one())
  }
}

export class Game extends Room {
  #state = { n: 0, players: Array.from({ length: 16 }, () => ({ seq: 0, x: 0, y: 0 })) }
  #inputs = new Map()
  #ticks

  welcome() {
    this.#ticks ??= setInterval(() => this.#tick(), 50)
  }
  webSocketMessage(_socket, json) {
    const { seat, seq } = JSON.parse(json)
    this.#inputs.set(seat, seq)
  }
  webSocketClose(socket) {
    super.webSocketClose(socket)
    if (this.ctx.getWebSockets().some((other) => other.readyState === WebSocket.OPEN)) return
    clearInterval(this.#ticks)
    this.#ticks = undefined
  }
  #tick() {
    for (const [seat, seq] of this.#inputs)
      Object.assign(this.#state.players[seat], { seq, x: (seq * 7) % 1000, y: (seq * 3) % 1000 })
    if (++this.#state.n % 20 === 0) this.ctx.storage.kv.put('state', this.#state)
    this.broadcast(this.#state)
  }
}

// biome-ignore lint/style/noDefaultExport: workerd looks for the handler there.
export default {
  fetch(request, env) {
    const [, , type, name] = new URL(request.url).pathname.split('/')
    return env[type].getByName(name).fetch(request)
  },
}
