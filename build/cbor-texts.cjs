// Takes the place of cbor-extract in the bundle. That optional addon of cbor-x has an install script, and only reads
// texts. Without any replacement, cbor-x would drop a U+FEFF at the start of a text of more than 64 bytes.

/** Up to here, a loop is faster than a call of Node.js. */
const SHORT_BYTES = 12

exports.extractStrings = (start, _end, length, bytes) => {
  if (length <= SHORT_BYTES) {
    const units = new Array(length)
    let bits = 0
    for (let i = 0; i < length; i++) {
      units[i] = bytes[start + i]
      bits |= units[i]
    }
    if (bits < 0x80) return String.fromCharCode(...units)
  }
  return Buffer.prototype.utf8Slice.call(bytes, start, start + length)
}
