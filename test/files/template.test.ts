/** Template rendering. */
import { describe, expect, test } from 'vitest';

import { renderFile, renderShell } from '../../src/files/template.ts';

describe('templates', () => {
  test('an unknown variable, an unused one and a value with a line break are errors', () => {
    expect(() => renderShell('bootstrap/hostname.sh')).toThrow('no value for {{name}}');
    expect(() => renderShell('bootstrap/hostname.sh', { name: 'a', other: 'b' })).toThrow('has no {{other}}');
    expect(() => renderFile('belt-agent.service', { cluster: 'a\nExecStartPre=/bin/false' })).toThrow(
      'control character',
    );
  });
  test('quotes any value as a single shell word', () => {
    expect(renderShell('bootstrap/agent-link.sh', { target: "it's; rm -rf /" })).toContain(
      "ln -sfn -- 'it'\\''s; rm -rf /' ",
    );
  });
});
