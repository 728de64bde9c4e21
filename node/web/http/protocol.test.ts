import { expect, test } from 'vitest'
import { PieceJoiner, piecesOf, SEPARATOR } from './protocol.ts'

test.each(['😀', '\n', '+', '='])('a message survives its pieces wherever %j stands', (character) => {
  const joiner = new PieceJoiner()
  for (let at = 16_380; at < 16_388; at++) {
    const text = `${'{'.padEnd(at, 'x')}${character}${'y'.repeat(20_000)}`
    const batch = Buffer.from(piecesOf(text).join(SEPARATOR))
    const joined = String(batch)
      .split(SEPARATOR)
      .map((piece) => joiner.add(piece))
    expect(joined).toEqual([undefined, undefined, text])
  }
})
