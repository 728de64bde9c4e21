// Migrations, as an app and an operator see them.

export interface MigrateOptions {
  /**
   * An older version, for a rollback. `static downgrade` converts every state, and then only a class with that version runs the
   * actors. The version of the newest class undoes that.
   */
  readonly to?: number | undefined
  /** Aborting it ends the wait with CALL_CANCELLED. The migration goes on. */
  readonly signal?: AbortSignal | undefined
}

/** An alarm, a send or a workflow that another version of its class has stored, as `static migrateWork` gets it. */
export interface StoredWork {
  /**
   * The method that will run. It is `constructor` for the arguments with which a send creates its actor, and `setData` for the
   * `data` of a connection, which is then the only argument.
   */
  readonly method: string
  /** For a workflow, those after `flow`. */
  // biome-ignore lint/suspicious/noExplicitAny: they were the arguments of whatever the method was then
  args: any[]
  /** What the steps, turns and waits of a workflow have returned so far, by their names. Empty for other work. */
  // biome-ignore lint/suspicious/noExplicitAny: as above
  results: Record<string, any>
}
