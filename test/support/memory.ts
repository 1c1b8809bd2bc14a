/**
 * The in-memory bus and disk, for the tests of packages that `@cairn/testing` depends on. Declaring
 * it as a dependency of those packages would create a cycle in the build.
 */
export * from '@cairn/testing/memory';
