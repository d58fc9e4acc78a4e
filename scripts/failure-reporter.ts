import type { Reporter, SerializedError, TestCase, TestModule, TestSuite } from 'vitest/node';

function print(where: string, errors: readonly SerializedError[] = []): void {
  for (const { stack, message, diff = '' } of errors) console.log(`FAILED: ${where}\n${stack ?? message}\n${diff}`);
}

/** Prints each failure at once. Vitest prints the details only at the end, which a run that times out never reaches. */
export default class FailureReporter implements Reporter {
  onTestCaseResult(test: TestCase): void {
    const { state, errors } = test.result();
    if (state === 'failed') print(`${test.module.relativeModuleId}: ${test.fullName}`, errors);
  }

  onTestSuiteResult(suite: TestSuite): void {
    print(`${suite.module.relativeModuleId}: ${suite.fullName}`, suite.errors());
  }

  onTestModuleEnd(module: TestModule): void {
    print(module.relativeModuleId, module.errors());
  }
}
