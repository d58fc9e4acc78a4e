/** The fixed histories, and their stored transcripts. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { DISK_STORIES } from '../disk-steps.ts';
import { drillStories } from '../drills.ts';
import { TAKEOVER_STORIES } from '../takeovers.ts';
import { BACKUP_STORIES } from './backups.ts';
import { FENCE_STORIES } from './fence.ts';
import { MORE_DISK_STORIES } from './disks.ts';
import { RECOVER_STORIES, SERVER_RECOVER_STORIES, SINGLE_MANAGER_STORIES } from './recover.ts';
import { RELEASE_STORIES } from './releases.ts';
import { REPORT_STORIES } from './reports.ts';
import { QUORUM_STORIES, RESTORE_STORIES, SERVER_STORIES } from './restores.ts';
import { HEALTHY } from './steps.ts';
import { DATABASE_STORIES } from './databases.ts';
import { NODE_STORIES } from './nodes.ts';
import { UPDATE_STORIES } from './updates.ts';
import { VOLUME_STORIES } from './volumes.ts';
import { SWITCH_STORIES } from './switches.ts';
import { REGION_STORIES, THREE_REGIONS } from '../lost-regions.ts';
import { SILENCE_STORIES } from '../silent-machines.ts';
import { RUNBOOK_CLUSTER, RUNBOOK_STORIES } from './runbook.ts';
import { CONSENT_STORIES, MANAGER_CONSENT_STORIES } from './consent.ts';
import { PROTECTION_STORIES } from './protection.ts';
import { JOURNAL_STORIES } from './journal.ts';
import { KEY_STORIES } from './keys.ts';
import { STORE_STORIES } from './store.ts';
import { DEFECT_STORIES, REGIONAL_DEFECT_STORIES } from './defects.ts';

const FOLDER = path.join(import.meta.dirname, 'transcripts');

const historiesOf = (table, { ending = [], ...cluster } = {}) =>
  Object.entries(table).map(([name, steps]) => [name, { ...cluster, steps: [...steps.flat(), ...ending] }]);

/** `[name, history]` pairs. */
export const stories = () =>
  [
    ...historiesOf(REPORT_STORIES, { ending: [HEALTHY] }),
    ...historiesOf({ ...VOLUME_STORIES, ...BACKUP_STORIES, ...RESTORE_STORIES, ...DISK_STORIES, ...MORE_DISK_STORIES }),
    ...historiesOf(STORE_STORIES),
    ...historiesOf(KEY_STORIES),
    ...historiesOf({ ...TAKEOVER_STORIES, ...RELEASE_STORIES, ...SWITCH_STORIES, ...UPDATE_STORIES }),
    ...historiesOf({ ...DATABASE_STORIES, ...NODE_STORIES, ...DEFECT_STORIES }),
    ...historiesOf({ ...CONSENT_STORIES, ...SINGLE_MANAGER_STORIES }),
    ...historiesOf({ ...REGION_STORIES, ...RECOVER_STORIES, ...PROTECTION_STORIES, ...SILENCE_STORIES }, THREE_REGIONS),
    ...historiesOf({ ...QUORUM_STORIES, ...MANAGER_CONSENT_STORIES, ...JOURNAL_STORIES }, { managers: 3 }),
    ...historiesOf({ ...FENCE_STORIES, ...REGIONAL_DEFECT_STORIES }, THREE_REGIONS),
    ...historiesOf(RUNBOOK_STORIES, RUNBOOK_CLUSTER),
    ...historiesOf({ ...SERVER_STORIES, ...SERVER_RECOVER_STORIES }, { driver: 'generic' }),
    ...drillStories(),
  ].map(([name, history]) => [name, { ...history, isStory: true }]);

const fileOf = (name) => path.join(FOLDER, `${name.toLowerCase().replaceAll(/[^a-z]+/g, '-')}.txt`);

export function removeTranscripts() {
  rmSync(FOLDER, { recursive: true, force: true });
}

export function storeTranscript(name, text) {
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(fileOf(name), text);
}

/** Returns a violation with the first line that differs from the stored transcript, or null. */
export function compareTranscript(name, text) {
  const stored = existsSync(fileOf(name)) ? readFileSync(fileOf(name), 'utf8') : '';
  if (stored === text) return null;

  const expected = stored.split('\n');
  const actual = text.split('\n');
  const at = [...actual, null].findIndex((line, index) => line !== expected[index]);
  const message = [
    `${path.basename(fileOf(name))} differs at line ${at + 1}.`,
    `expected: ${expected[at]}`,
    `actual:   ${actual[at]}`,
    'If the change is right, run npm run sim:lifecycle -- --stories --update, and review the diff.',
  ].join('\n');
  return { rule: 'transcript', message };
}
