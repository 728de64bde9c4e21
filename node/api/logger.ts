/** Writes one entry of the log: a string, with or without fields before it. An error is in the field `err` or `error`. */
export interface LogMethod {
  (fields: object, text: string): void
  (text: string): void
}

/** Where a node writes its log. A pino logger fits. */
export interface Logger {
  readonly debug: LogMethod
  readonly info: LogMethod
  readonly warn: LogMethod
  readonly error: LogMethod
  readonly fatal: LogMethod
}
