'use strict';
// Replaces the server of `quorate play` with the same code built for WASI: it reads a scene and writes its
// recording. `.ci/play` puts the compressed program into PROGRAM.

const program = (async () => {
  const bytes = Uint8Array.from(atob(PROGRAM), letter => letter.charCodeAt(0));
  const unpacked = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip'));
  return WebAssembly.compile(await new Response(unpacked).arrayBuffer());
})();

/** Runs the program once, and returns what it writes. It gets no files, no clock and no arguments. */
async function filmHere(scene) {
  let rest = new TextEncoder().encode(scene), memory;
  const written = { 1: [], 2: [] }; // standard output, and standard error
  const answer = (at, number) => { new DataView(memory.buffer).setUint32(at, number, true); return 0; };
  /** Calls `use` on each buffer of an iovec list, and stores the total number of bytes. */
  const each = (use, list, length, total) => {
    let count = 0;
    for (let at = list; at < list + 8 * length; at += 8) {
      const [start, size] = new Uint32Array(memory.buffer, at, 2);
      count += use(new Uint8Array(memory.buffer, start, size));
    }
    return answer(total, count);
  };
  const system = {
    fd_read: (_, ...buffers) => each(buffer => {
      const part = rest.subarray(0, buffer.length);
      buffer.set(part);
      rest = rest.subarray(part.length);
      return part.length;
    }, ...buffers),
    fd_write: (file, ...buffers) => each(buffer => { written[file].push(buffer.slice()); return buffer.length; }, ...buffers),
    environ_sizes_get: (count, size) => answer(count, 0) || answer(size, 0),
    environ_get: () => 0,
    proc_exit: () => { throw new Error('The program has exited.'); }, // the only way to unwind it
  };
  const refused = () => 52; // ENOSYS
  const imports = WebAssembly.Module.imports(await program).map(({ name }) => [name, system[name] ?? refused]);
  const { exports } = await WebAssembly.instantiate(await program, { wasi_snapshot_preview1: Object.fromEntries(imports) });
  memory = exports.memory;
  try { exports._start(); } catch (error) {
    throw written[2].length ? new Error(await new Blob(written[2]).text()) : error;
  }
  return new Blob(written[1]).text();
}
