import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { noteVolumes } from '../../../src/swarm-agent/engine/volume-memory.ts';
import { updateWithheld, withoutWithheld } from '../../../src/swarm-agent/engine/withheld-labels.ts';

let folder;
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'belt-volumes-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** One look at an engine that has these volumes, and is in the swarm under `nodeId` or not at all. */
function look(volumes, nodeId, node = 'n') {
  const dataRoot = mkdtempSync(path.join(folder, 'docker-'));
  for (const name of ['', ...volumes]) mkdirSync(path.join(dataRoot, 'volumes', name));
  const info = { state: nodeId === null ? 'inactive' : 'active', nodeId };
  return noteVolumes({ file: path.join(folder, 'memory.json'), node, dataRoot, info });
}

test('a volume is missing on another disk, through further rejoins, until it is back', async () => {
  expect(await look(['db', 'a'.repeat(64)], 'first')).toEqual([]);
  expect(await look([], null)).toEqual(['db']);
  expect(await look([], 'second')).toEqual(['db']);
  expect(await look([], 'third')).toEqual(['db']);
  expect(await look(['db'], 'fourth')).toEqual([]);
});

test('a deleted volume is not missing, and neither are those of a former node', async () => {
  await look(['db', 'old'], 'first');
  expect(await look(['db'], 'first')).toEqual([]);
  expect(await look(['db'], 'second')).toEqual([]);
  expect(await look([], 'third', 'successor')).toEqual([]);
});

test('a pin label is withheld from a new Docker node until its volume is back, but a later pin is not', () => {
  const tables = { settings: new Map() };
  const node = { id: 'n', dockerId: 'first', labels: { 'belt.volume.db': 'true', zone: 'a' } };
  const labelsAfter = (dockerId, missingVolumes) => {
    for (const { key, value } of updateWithheld(tables, node, {
      dockerId,
      facts: missingVolumes && { missingVolumes },
    }))
      if (value === undefined) tables.settings.delete(key);
      else tables.settings.set(key, { value });
    node.dockerId = dockerId;
    return Object.keys(withoutWithheld(tables, node).labels);
  };

  expect(labelsAfter('second', ['db', 'logs'])).toEqual(['zone']);
  expect(labelsAfter('second', undefined)).toEqual(['zone']);
  node.labels['belt.volume.logs'] = 'true';
  expect(labelsAfter('second', ['db', 'logs'])).toEqual(['zone', 'belt.volume.logs']);
  expect(labelsAfter('second', ['logs'])).toEqual(['belt.volume.db', 'zone', 'belt.volume.logs']);
  expect(tables.settings.size).toBe(0);
});
