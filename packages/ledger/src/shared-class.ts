/**
 * Makes `instanceof` work across copies of the library. A bundler such as that of Next.js puts a
 * copy in each bundle, and the application then shares one connection between them.
 *
 * `name` identifies the class in all copies and releases, so it must never change. It is not taken
 * from the class, because minifiers rename classes.
 */
export function shareClass(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`@cairn/client/${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A subclass inherits this method, but must not match every instance of its parent.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && brand in value;
    },
  });
}
