/** The simulated operators as members of a store. */
import { toBech32 } from '@exodus/bytes/bech32.js';
import { identityToRecipient } from 'age-encryption';

export const identityOf = (operator) => toBech32('age-secret-key-', Buffer.alloc(32, operator)).toUpperCase();

const KEYS = {
  alice: await identityToRecipient(identityOf('alice')),
  bob: await identityToRecipient(identityOf('bob')),
};

/** The keys of a cluster file. `roles` maps operators to `operator` or `reader`. */
export function storeKeys({ members: roles, store = 's3://backups/team' }) {
  if (roles === undefined) return '';

  const members = Object.entries(roles).map(([name, role]) => [name, { key: KEYS[name], role }]);
  return `\nstore: ${store}\nmembers: ${JSON.stringify(Object.fromEntries(members))}\n`;
}
