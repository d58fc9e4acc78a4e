/** Notifications that this computer configures, but that the managers do not send. */
import { cmd } from '../../hint.ts';
import { warning } from '../../planning/problems/problem.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';

export const NOTIFY_CHECKS: readonly ProblemCheck[] = [
  {
    scopes: ['notify'],
    isThorough: true,
    async run({ ws, swarm }) {
      const { notifySecrets } = await import('./notify-settings.ts');
      const { areNoticesEnabled } = await import('./manage-notices.ts');
      const isConfigured = (await ws.settings()).top.notify !== undefined || (await notifySecrets(ws)).length > 0;
      if (!isConfigured || (await areNoticesEnabled(swarm))) return { problems: [] };

      const message = 'notify is configured, but the managers do not send notifications';
      return { problems: [warning('notify/off', message, cmd`belt notify enable`)] };
    },
  },
];
