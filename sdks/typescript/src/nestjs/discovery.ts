// Finds the decorated methods among the providers and controllers of a NestJS application.
import { ContextIdFactory, ModuleRef, type ModulesContainer } from "@nestjs/core";
import { type DecoratedMethod, type Decoration, decorationsOf } from "./decorators.js";

type Provider = Record<string | symbol, (...args: unknown[]) => unknown>;

export function* findDecoratedMethods(container: ModulesContainer): Generator<DecoratedMethod> {
  const seen = new Set<unknown>();
  /** The methods that already listen. Providers share one if they inherit it, or if several modules list their class. */
  const listeners = new Map<Decoration, unknown[]>();
  for (const { providers, controllers } of container.values()) {
    const moduleRef = providers.get(ModuleRef)!.instance as ModuleRef;
    for (const wrapper of [...providers.values(), ...controllers.values()]) {
      // For a class that is not a singleton, Nest keeps a placeholder that has the class's prototype.
      const instance = wrapper.instance as Provider;
      if (wrapper.isAlias || seen.has(instance)) continue;
      seen.add(instance);
      for (const [name, decorations] of decorationsOf(instance)) {
        const label = `${instance.constructor.name}.${String(name)}`;
        const isSingleton = wrapper.isDependencyTreeStatic() && !wrapper.isTransient;
        const call: DecoratedMethod["call"] = isSingleton
          ? (...args) => instance[name](...args)
          : async (...args) => (await createForJob(moduleRef, wrapper.token, args[1]))[name](...args);
        for (const decoration of decorations) {
          const known = listeners.get(decoration) ?? [];
          if (known.includes(instance[name])) continue;
          if ("event" in decoration) listeners.set(decoration, [...known, instance[name]]);
          yield { label, decoration, isSingleton, call };
        }
      }
    }
  }
}

function createForJob(moduleRef: ModuleRef, token: unknown, context: unknown): Promise<Provider> {
  const contextId = ContextIdFactory.create();
  moduleRef.registerRequestByContextId(context, contextId);
  return moduleRef.resolve(token, contextId, { strict: true }) as Promise<Provider>;
}
