// Ends the process although some of its threads hang.

/**
 * `process.exit` waits for libuv's threads, and one that is stuck on a hung disk never returns. So after the listeners of
 * `exit` have run, the process replaces itself by one that only exits with the code. The system ends the threads.
 */
export function exitNow(code = Number(process.exitCode ?? 0)): never {
  process.once('exit', () => {
    try {
      process.execve?.(process.execPath, [process.execPath, '-e', `process.exitCode = ${code}`], {})
    } catch {
      // Windows cannot do that, and does not wait for the threads either.
    }
  })
  process.exit(code)
}
