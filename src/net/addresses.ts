/** IP addresses and `host:port` as text and as numbers. */
import ipaddr from 'ipaddr.js';

import { BeltError } from '../errors.ts';

/** An address as a number of 32 (family 4) or 128 bits (family 6). */
export interface IpAddress {
  readonly family: 4 | 6;
  readonly value: bigint;
}

const BITS = { 4: 32, 6: 128 } as const;

/** How many bits an address of the family has. */
export function bitsOf(family: 4 | 6): 32 | 128 {
  return BITS[family];
}

/** Reads `192.0.2.1` or `2001:db8::1` (no zone, no brackets); null for anything else. */
export function parseAddress(text: string): IpAddress | null {
  const bytes = addressBytes(text);
  return bytes && { family: bytes.length === 4 ? 4 : 6, value: BigInt(`0x${bytes.toString('hex')}`) };
}

/** The 4 or 16 bytes of an address, or null. */
export function addressBytes(text: string): Buffer | null {
  return isIpv4(text) || isIpv6(text) ? Buffer.from(ipaddr.parse(text).toByteArray()) : null;
}

/** Whether the text is an IPv4 address in four decimal parts without leading zeros. */
export const isIpv4 = (text: string): boolean => ipaddr.IPv4.isValidFourPartDecimal(text);

const isIpv6 = (text: string): boolean => !text.includes('%') && ipaddr.IPv6.isValid(text);

/** The canonical text of an address: lower case, the longest run of zero words (of two at least) as `::`. */
export function formatAddress({ family, value }: IpAddress): string {
  const bytes = Buffer.from(value.toString(16).padStart(bitsOf(family) / 4, '0'), 'hex');
  return ipaddr.fromByteArray([...bytes]).toString();
}

/** Splits `host:port` into `host` and `port`. IPv6 requires brackets. Returns null for a missing or invalid port. */
export function splitHostPort(text: string): { readonly host: string; readonly port: number } | null {
  const match = /^(?:\[([^[\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port > 65_535 ? null : { host, port };
}

/** Like {@link splitHostPort}, but throws `usage` for an invalid `host:port`. */
export function requireHostPort(text: string): { readonly host: string; readonly port: number } {
  const parts = splitHostPort(text);
  if (parts === null) throw new BeltError('usage', `Invalid address '${text}': expected host:port`);
  return parts;
}

/** Formats `host:port`, with brackets around an IPv6 host. */
export function joinHostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** The host of `host`, `[host]`, `host:port` or `[host]:port`; a bare IPv6 address is a host. */
export function hostOf(text: string): string {
  return splitHostPort(text)?.host ?? text.replace(/^\[([^[\]]+)\]$/, '$1');
}

/** The instance metadata service of EC2 and Azure. */
export const METADATA_ORIGIN = 'http://169.254.169.254';

/** `USER@HOST[:PORT]`, without the default port of SSH. */
export function loginText({
  user,
  host,
  port,
}: {
  readonly user: string;
  readonly host: string;
  readonly port: number;
}): string {
  return `${user}@${joinHostPort(host, port).replace(/:22$/, '')}`;
}
