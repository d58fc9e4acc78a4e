import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';

import { showList } from '../../src/cli/views/list.ts';
import { readYaml, toData } from '../../src/input/yaml.ts';
import { scaled, withoutGroups, formatDeclaration } from '../../src/config/cluster-file.ts';
import { withoutTemplates } from '../../src/operations/remote/ansible-inventory.ts';
import { createUi } from '../../src/cli/output/ui.ts';
import * as fc from '../property.ts';
import { declared, HEAD } from './project.ts';

const awkward = fc.constantFrom('010', '+49', '1.10', 'True', 'no', '12345678901234567890', '0x1F', '1e3', '"a # b"');
const group = fc.record({
  count: fc.nat(99),
  label: awkward,
  isFlow: fc.boolean(),
  inherits: fc.boolean(),
  gap: fc.constantFrom(' ', '   '),
  comment: fc.constantFrom('', ' # count: 5'),
});

function groupText({ count, label, isFlow, inherits, gap, comment }, index) {
  const keys = ['<<: *base', `labels: {l:${gap}${label}}`, ...(inherits ? [] : [`count:${gap}${count}`])];
  const body = isFlow
    ? `${gap}{${keys.join(`,${gap}`)}}${comment}\n`
    : `\n${keys.map((key) => `    ${key}${comment}\n`).join('')}`;
  return `  g${index}x:${body}`;
}

test('an edit leaves every other byte and every other resolved value unchanged', async () => {
  const file = (parts) => `x-base: &base {count: 1,  size: 1gb}\n${HEAD}${parts.join('')}# end\n`;
  await fc.assert(
    fc.property(fc.array(group, { minLength: 1, maxLength: 4 }), fc.nat(), (groups, pick) => {
      const index = pick % groups.length;
      const [name, parts] = [`g${index}x`, groups.map(groupText)];
      const edited = scaled(file(parts), { [name]: '100' });
      const wanted = { ...groups[index], count: 100, inherits: false };
      if (!groups[index].inherits) expect(edited).toBe(file(parts.with(index, groupText(wanted, index))));
      else expect(edited.replace(/(, |\n {4})count: 100/, '')).toBe(file(parts));
      const before = parse(file(parts), { merge: true });
      before.groups[name].count = 100;
      expect(parse(edited, { merge: true })).toEqual(before);
      expect(withoutGroups(file(parts), [name])).toBe(file(parts.toSpliced(index, 1)));
    }),
  );
});

test('merge keys resolve as in the yaml package', async () => {
  const map = fc.record({
    keys: fc.shuffledSubarray(['a', 'b', 'c', 'd', '<<']),
    sources: fc.array(fc.nat(), { minLength: 1, maxLength: 3 }),
  });
  await fc.assert(
    fc.property(fc.array(map, { maxLength: 4 }), (maps) => {
      const lines = maps.map(({ keys, sources }, index) => {
        const aliases = sources.map((source) => `*m${source % (index + 1)}`);
        const merged = aliases.length === 1 ? aliases[0] : `[${aliases.join(', ')}]`;
        const pairs = keys.map((key) => `${key}: ${key === '<<' ? merged : key === 'd' ? aliases[0] : index}`);
        return `m${index + 1}: &m${index + 1} { ${pairs.join(', ')} }\n`;
      });
      const text = `m0: &m0 { a: first, b: null }\n${lines.join('')}`;
      expect(toData(readYaml(text).root)).toEqual(parse(text, { merge: true, maxAliasCount: -1 }));
    }),
  );
});

async function listed(labels, output, json = false) {
  let text = '';
  const stdout = { write: (more) => (text += more) };
  const ui = createUi({ stdout, stderr: stdout, stdin: null, json, debug: false, yes: false, color: false });
  await showList({ ui }, { output }, [{ labels }], { columns: { LABEL: (row) => `<${row.labels.l}>` } });
  return text;
}

test('label text survives every output format', async () => {
  const special = fc.constantFrom(
    '{{ 7*7 }}',
    '{% x %}',
    '*a',
    '~',
    'null',
    'off',
    '12:30',
    '2001-01-01',
    '<<',
    '=',
    'é',
  );
  // belt refuses `$NAME` in a file, because it looks like a variable that would be filled in.
  const text = fc.oneof(awkward, special, fc.string()).filter((one) => !/\$\{?[A-Z_]/.test(one));
  await fc.assert(
    fc.property(text, async (l) => {
      const read = declared(
        `${HEAD}  web: ${stringify({ count: 1, size: '1gb', labels: { l } }, { collectionStyle: 'flow', lineWidth: 0 })}`,
      );
      const { labels } = declared(formatDeclaration({ ...read, cluster: 'shop' })).groups.web;
      expect(labels).toEqual({ l });
      for (const json of [await listed(labels, 'json'), await listed(labels, undefined, true)])
        expect(JSON.parse(json)).toEqual([{ labels }]);
      for (const version of ['1.1', '1.2'])
        expect(parse(await listed(labels, 'yaml'), { version })).toEqual([{ labels }]);
      expect(await listed(labels)).toContain(`<${l}>`);
      expect(withoutTemplates(labels).l).toEqual(/\{[{%#]/.test(l) ? { __ansible_unsafe: l } : l);
    }),
  );
});
