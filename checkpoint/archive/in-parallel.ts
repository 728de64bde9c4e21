/** Maps the items with that many at a time. After a failure it begins no more, and rejects once the others have ended. */
export async function inParallel<Item, Result>(
  items: readonly Item[],
  atOnce: number,
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  let next = 0
  const lane = async (): Promise<void> => {
    try {
      for (let n = next++; n < items.length; n = next++) results[n] = await work(items[n]!)
    } catch (error) {
      next = items.length
      throw error
    }
  }
  for (const outcome of await Promise.allSettled(Array.from({ length: atOnce }, lane)))
    if (outcome.status === 'rejected') throw outcome.reason
  return results
}
