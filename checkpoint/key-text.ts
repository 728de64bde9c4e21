// Keys and secrets as people give them: 32 bytes, as "openssl rand -hex 32" or "openssl rand -base64 32" prints them.

/** Reads 64 hex digits, base64 or base64url, and ignores the spaces around them. Undefined for anything else. */
export function keyBytesOf(text: string): Buffer | undefined {
  const key = text.trim()
  if (/^[0-9a-f]{64}$/i.test(key)) return Buffer.from(key, 'hex')
  return /^[\w+/-]{43}=?$/.test(key) ? Buffer.from(key, 'base64') : undefined
}
