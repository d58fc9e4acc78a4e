/** A resource that is acquired before it is certain to be needed, so that the wait overlaps other work. */
export class HeadStart<T extends AsyncDisposable> implements AsyncDisposable {
  #pending: Promise<T> | undefined;

  constructor(pending: Promise<T> | undefined) {
    this.#pending = pending;
    // Only a caller that takes the resource learns of a failure.
    pending?.catch(() => undefined);
  }

  /** Hands the resource over to the caller, who disposes of it. Undefined if it was already taken or disposed of. */
  take(): Promise<T> | undefined {
    const pending = this.#pending;
    this.#pending = undefined;
    return pending;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const unused = await this.take()?.catch(() => undefined);
    await unused?.[Symbol.asyncDispose]();
  }
}
