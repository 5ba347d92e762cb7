// The module for NestJS, exported as `@corvo/sdk/nestjs`. It provides the client, and ties the workers to the life cycle
// of the application. Its files import the rest of the SDK from index.js, which the build leaves out of their bundle.
import { randomUUID } from "node:crypto";
import type { DynamicModule, FactoryProvider } from "@nestjs/common";
import { ModulesContainer } from "@nestjs/core";
import { CorvoClient, connect } from "./index.js";
import { findDecoratedMethods } from "./nestjs/discovery.js";
import { type CorvoModuleOptions, CorvoWorkers } from "./nestjs/workers.js";

export {
  JobHandler,
  type JobHandlerOptions,
  OnWorkerEvent,
  type PayloadOf,
  type WorkerEventOf,
} from "./nestjs/decorators.js";
export { type CorvoModuleOptions, type CorvoWorkerOptions, CorvoWorkers } from "./nestjs/workers.js";

/** The options of `CorvoModule.forRootAsync`. */
export interface CorvoModuleAsyncOptions {
  /** The modules that export the providers in `inject`. */
  imports?: DynamicModule["imports"];
  /** The providers that `useFactory` receives as its arguments. */
  inject?: FactoryProvider<CorvoModuleOptions>["inject"];
  /** Returns the module's options, or a promise of them. */
  useFactory: FactoryProvider<CorvoModuleOptions>["useFactory"];
}

const optionsToken = Symbol("the options of CorvoModule");
/** The client that the module has opened. A test can replace `CorvoClient`, and then closes that client itself. */
const ownClientToken = Symbol("the client of CorvoModule");

/**
 * Makes `CorvoClient` and `CorvoWorkers` injectable in all modules, and runs the methods that have `@JobHandler`. Import
 * it once, in your root module.
 */
// biome-ignore lint/complexity/noStaticOnlyClass: Nest identifies a module by its class.
export class CorvoModule {
  /** Configures the module with fixed options. */
  static forRoot(options: CorvoModuleOptions = {}): DynamicModule {
    return CorvoModule.forRootAsync({ useFactory: () => options });
  }

  /** Configures the module with options that come from other providers. */
  static forRootAsync({ imports = [], inject = [], useFactory }: CorvoModuleAsyncOptions): DynamicModule {
    if (typeof useFactory !== "function")
      throw new TypeError("CorvoModule.forRootAsync needs useFactory, a function that returns the module's options.");
    return {
      module: CorvoModule,
      global: true,
      imports: [...imports, { module: CorvoStartModule, providers: [hooksProvider("last")] }],
      providers: [
        { provide: optionsToken, inject, useFactory },
        { provide: ownClientToken, inject: [optionsToken], useFactory: openClient },
        { provide: CorvoClient, inject: [ownClientToken], useFactory: (client: CorvoClient) => client },
        {
          provide: CorvoWorkers,
          inject: [optionsToken, CorvoClient, ownClientToken],
          useFactory: (...injected: ConstructorParameters<typeof CorvoWorkers>) => new CorvoWorkers(...injected),
        },
        { provide: hooksToken, inject: [ModulesContainer, CorvoWorkers, ownClientToken], useFactory: createHooks },
        hooksProvider("first"),
        // Nest 10 merges modules that look alike, and would silently drop the options of a second import.
        { provide: "the ID of CorvoModule", useValue: randomUUID() },
      ],
      exports: [CorvoClient, CorvoWorkers, hooksToken],
    };
  }
}

function openClient({ worker, workers, autoStart, onFatalError, ...options }: CorvoModuleOptions): CorvoClient {
  return connect(options);
}

/** The module that Nest initializes last. */
class CorvoStartModule {}

const hooksToken = Symbol("the hooks of CorvoModule");

const hooksProvider = (place: "first" | "last") => ({
  provide: `the ${place} hooks of CorvoModule`,
  inject: [hooksToken],
  useFactory: (hooks: ReturnType<typeof createHooks>) => hooks[place],
});

/**
 * Nest has no hook that runs before or after all others. It calls each hook module by module, sorted by their distance
 * from the root, so this function moves one module to each end of that order. Versions of Nest differ in the direction
 * in which they shut down. Whichever end comes first drains the workers, and the other one closes the client.
 */
function createHooks(container: ModulesContainer, workers: CorvoWorkers, client: CorvoClient) {
  const modules = [...container.values()];
  const [first, ...others] = modules.filter(({ metatype }) => metatype === CorvoModule);
  if (others.length > 0)
    throw new Error("CorvoModule is imported more than once. It is global, so import it only in your root module.");
  first.distance = Number.POSITIVE_INFINITY;
  modules.find(({ metatype }) => metatype === CorvoStartModule)!.distance = Number.NEGATIVE_INFINITY;

  let endsShutDown = 0;
  const shutdown = {
    onModuleDestroy: () => workers.stop(),
    onApplicationShutdown(): void {
      if (++endsShutDown === 2) client.close();
    },
  };
  return {
    first: { ...shutdown, onModuleInit: () => workers.register(findDecoratedMethods(container)) },
    last: { ...shutdown, onApplicationBootstrap: () => workers.startAutomatically() },
  };
}
