/**
 * Stops on native Windows, where a local cluster cannot run. The npm scripts that use `exec` run
 * this file first, because `cmd.exe` would otherwise fail with an obscure error.
 */
if (process.platform === 'win32') {
  process.stderr.write('This command needs Linux or macOS: on Windows, run it inside WSL.\n');
  process.exit(1);
}
