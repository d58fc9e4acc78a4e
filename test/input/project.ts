/** A project folder with files in it, and the cluster file as belt reads it. */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

import { driverBlocks } from '../../drivers/registry.ts';
import { readClusterFile } from '../../src/config/cluster-file.ts';
import { stage } from '../cli/line.ts';

export function project(files = {}, cloud = undefined) {
  const fixture = stage(cloud);
  const at = (...parts) => path.join(fixture.folder, ...parts);
  const write = (name, content, mode = 0o644) => {
    mkdirSync(path.dirname(at(name)), { recursive: true, mode: 0o700 });
    writeFileSync(at(name), content, { mode });
  };
  fixture.env.HOME = at('home');
  for (const [name, content] of Object.entries(files)) write(name, content);
  return Object.assign(fixture, { at, write });
}

const blocks = await driverBlocks();
export const HEAD = 'groups:\n  managers: { role: manager, topology: 1/1, size: 1gb }\n';
export const declared = (content) => readClusterFile({ name: 'f', content }, blocks);
export const configured = (content) =>
  Object.fromEntries(declared(`${content}\n${HEAD}`).config.map(({ key, value }) => [key, value]));
export const web = (keys) => declared(`${HEAD}  web: { count: 1, size: 1gb, ${keys} }\n`).groups.web;
