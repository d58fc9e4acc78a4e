/** Names of private networks. */

/** Whether the list includes the network. A name that ends in `*` matches by prefix. */
export function isAmong(network: string, names: readonly string[]): boolean {
  return names.some((name) => (name.endsWith('*') ? network.startsWith(name.slice(0, -1)) : network === name));
}
