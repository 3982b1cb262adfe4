/** Writes regular files as a POSIX ustar archive, because a container image may have no `tar`. */

const blockBytes = 512;

/** @param files by path within `directory`: at most 100 ASCII characters. Only their owner may read them. */
export function* tarOf(directory: string, files: ReadonlyMap<string, Uint8Array>): Generator<Uint8Array> {
  for (const [path, bytes] of files) {
    const header = Buffer.alloc(blockBytes);
    const octal = (value: number, offset: number, digits: number): void =>
      void header.write(`${value.toString(8).padStart(digits, '0')}\0`, offset);
    header.write(path, 0, 100);
    octal(0o600, 100, 7); // mode
    octal(0, 108, 7); // user
    octal(0, 116, 7); // group
    octal(bytes.length, 124, 11);
    octal(Math.floor(Date.now() / 1000), 136, 11);
    header.fill(' ', 148, 156); // the checksum, while it is computed
    header.write('0', 156); // a regular file
    header.write('ustar', 257);
    header.write('00', 263); // version
    header.write(directory, 345, 155);
    const checksum = header.reduce((sum, byte) => sum + byte, 0);
    octal(checksum, 148, 6);
    yield Buffer.concat([header, bytes], blockBytes * (1 + Math.ceil(bytes.length / blockBytes)));
  }
  yield Buffer.alloc(2 * blockBytes);
}
