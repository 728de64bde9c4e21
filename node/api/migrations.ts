// Migrations, as an app and an operator see them (ADR 0070).

export interface MigrateOptions {
  /**
   * An older version, for a rollback. `static downgrade` converts every state, and then only a class with that version runs the
   * actors. The version of the newest class undoes that.
   */
  readonly to?: number | undefined
  /** Aborting it ends the wait with CALL_CANCELLED. The migration goes on. */
  readonly signal?: AbortSignal | undefined
}
