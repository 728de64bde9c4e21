import type { Workflow } from 'actor-mesh'
import { ifMissing } from './members'

/**
 * Removes the items of `firstPage` until it has none. Each page is a step, so that the mesh stores the calls of only one.
 * `remove` has to give its call the `key`, or a step that throws after some of its calls would get no retry.
 */
export async function inPages<Item>(
  flow: Workflow,
  name: string,
  firstPage: () => Promise<readonly Item[]>,
  remove: (item: Item, key: { idempotencyKey: string }) => Promise<unknown>,
) {
  const removePage = async ({ key }: { key: string }) => {
    const items = await firstPage()
    await Promise.all(items.map((item) => remove(item, { idempotencyKey: key }).catch(ifMissing)))
    return items.length
  }
  let page = 1
  while (await flow.step(`${name} ${page}`, removePage, { attempts: Infinity })) page++
}
