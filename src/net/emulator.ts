/** Recognizes an emulated cloud. Its machines do not exist, and their addresses belong to strangers. Pure. */
export type DriverSettings = Readonly<Record<string, { readonly value: unknown } | undefined>>;

const AT_ADDRESS = /^https?:\/\/(localhost|[\d.]+|\[.*\])([:/]|$)/i;
const ON_LOOPBACK = /^https?:\/\/(localhost|127\.[\d.]+|\[::1\])([:/]|$)/i;

/** A public cloud's API has a DNS name. A real OpenStack, which has `auth_url`, often has only an address. */
export function isEmulator({ endpoint, api_url, auth_url }: DriverSettings = {}): boolean {
  return AT_ADDRESS.test(String((endpoint ?? api_url)?.value)) || ON_LOOPBACK.test(String(auth_url?.value));
}
