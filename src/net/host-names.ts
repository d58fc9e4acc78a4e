/** Validates host names. Pure. */
import { parseAddress } from './addresses.ts';

/** Aliases in ssh_config often contain underscores. */
const LABEL = /^[A-Za-z0-9]([\w-]{0,61}[A-Za-z0-9])?$/;

/** Whether the text is an address, or a host name with a letter in its last label. */
export function isHost(text: string): boolean {
  if (parseAddress(text) !== null) return true;
  return text.length <= 253 && text.split('.').every((label) => LABEL.test(label)) && /[A-Za-z][^.]*$/.test(text);
}
