// Stands for the API of your shop.

export const shop = {
  async lookUp(order: number) {
    return `Order ${order}: a blue teapot for $39, delivered on Monday.`
  },
  /** A real one passes `key` to its payment service, which then pays once however often it is asked. */
  async refund(order: number, key: string) {
    return `Refunded order ${order}, receipt ${key.slice(0, 6)}.`
  },
}
