import { expect, test } from 'vitest';

import { createUi } from '../../../src/cli/output/ui.ts';

/** A UI that captures stderr as one JSON document per line. */
function screen() {
  const lines: Record<string, unknown>[] = [];
  const stderr = {
    write: (text: unknown) =>
      String(text)
        .trim()
        .split('\n')
        .forEach((line) => void lines.push(JSON.parse(line))),
  };
  const options = { stdin: null, json: false, debug: false, yes: false, color: false, progress: 'json' } as const;
  return { lines, ui: createUi({ ...options, stdout: { write: () => true }, stderr }) };
}

test('a task emits begin and end events with its counts', async () => {
  const { lines, ui } = screen();
  const action = async (report: (event: object) => void): Promise<number> => {
    report({ done: 2, failed: 1 });
    return 7;
  };
  expect(await ui.progress('creating on ec2', 3, action, 'create')).toBe(7);
  const common = { code: 'create', title: 'creating on ec2', total: 3, note: '', ms: expect.any(Number) };
  expect(lines).toEqual([
    { event: 'begin', done: 0, failed: 0, ...common },
    { event: 'end', done: 2, failed: 1, ...common },
  ]);
});

test('a failed task emits an end event too, and its error as JSON', async () => {
  const { lines, ui } = screen();
  const failing = ui.progress('joining', null, () => Promise.reject(new Error('no')), 'join');
  await expect(failing).rejects.toThrow('no');
  ui.error(new Error('no'));
  expect(lines.map(({ event, code }) => [event, code])).toEqual([
    ['begin', 'join'],
    ['end', 'join'],
    [undefined, 'failed'],
  ]);
});

test('notes and warnings include their codes', () => {
  const { lines, ui } = screen();
  ui.note('node1: there already', 'there_already');
  ui.warn('ec2 does not answer', 'driver_silent');
  expect(lines).toEqual([
    { event: 'note', code: 'there_already', message: 'node1: there already' },
    { event: 'warning', code: 'driver_silent', message: 'ec2 does not answer' },
  ]);
});
