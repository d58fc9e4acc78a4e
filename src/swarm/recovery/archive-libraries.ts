/** Lazy imports of `encrypted-archive.ts`. Importing the packages dynamically would put all of them in the bundle. */
export { Encrypter } from 'age-encryption';
export { packTar } from 'modern-tar';
