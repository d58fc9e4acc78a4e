/** Suites that fail on purpose. `after-failure.component.test.ts` runs them. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { restoreAfterFailure } from '../restore-after-failure.ts';

const pass = () => undefined;
const fail = () => expect.unreachable('on purpose');

describe('story', () => {
  afterAll(pass);
  describe('first chapter', () => {
    afterAll(pass);
    test('a', pass);
    test('b', fail);
    test('c', fail);
  });
  describe('second chapter', () => {
    beforeAll(() => expect.unreachable('a hook after the failure'));
    test('d', fail);
  });
});

describe('hook', () => {
  afterAll(pass);
  describe('setup', () => {
    beforeAll(fail);
    test('a', pass);
  });
  test('b', fail);
});

describe('unshared', () => {
  test('a', fail);
  test('b', pass);
});

describe('restored', () => {
  let restores = 0;
  afterAll(pass);
  restoreAfterFailure(() => {
    restores += 1;
  });
  test('a', fail);
  test('b', () => expect(restores).toBe(1));
  test('c', () => expect(restores).toBe(1));
});

describe('unrestorable', () => {
  afterAll(pass);
  restoreAfterFailure(fail);
  test('a', fail);
  test('b', pass);
  test('c', pass);
});
