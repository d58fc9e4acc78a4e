/** The addresses that the firewalls admit. */
import type { WayIn } from '../../declaration/way-in.ts';

export const firewall: WayIn = {
  id: 'firewall',
  list: async (look) => (await import('./firewall-holders.ts')).listAdmitted(look),
  withdraw: {
    id: 'firewall',
    summary: 'remove the firewall rules that the settings no longer have',
    settings: /(^|\.)(allow_from|open|open_from|members_from|member_addresses)$/,
    sharedKeys: null,
    finish: async (ws) => (await import('../../network/close-firewalls.ts')).closeFirewalls(ws.with({})),
  },
  restore: 'recorded',
};
