/**
 * What `sealed-archive.ts` takes of its libraries, loaded when the first backup is made. They are named here because a
 * package that is itself imported late comes into the agent's bundle whole.
 */
export { Encrypter } from 'age-encryption';
export { packTar, unpackTar } from 'modern-tar';
