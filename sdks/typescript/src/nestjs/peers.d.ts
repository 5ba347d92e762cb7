// The parts of NestJS that the module uses. Declaring them here keeps Nest out of the installation of this repository.
// This file is not published, and the tests in conformance/install compile and run the module with the real packages.
declare module "@nestjs/common" {
  export interface DynamicModule {
    module: object;
    global?: boolean;
    imports?: unknown[];
    providers?: unknown[];
    exports?: unknown[];
  }
  export interface FactoryProvider<T> {
    inject?: unknown[];
    useFactory: (...injected: never[]) => T | Promise<T>;
  }
  export class Logger {
    constructor(context: string);
    warn(message: string): void;
    error(message: string, stack?: string): void;
  }
}

declare module "@nestjs/core" {
  interface InstanceWrapper {
    token: unknown;
    instance: unknown;
    isAlias: boolean;
    isTransient: boolean;
    isDependencyTreeStatic(): boolean;
  }
  interface Module {
    metatype: object;
    distance: number;
    providers: Map<unknown, InstanceWrapper>;
    controllers: Map<unknown, InstanceWrapper>;
  }
  export class ModulesContainer extends Map<string, Module> {}
  export class ModuleRef {
    registerRequestByContextId(request: unknown, contextId: object): void;
    resolve(token: unknown, contextId: object, options: { strict: boolean }): Promise<unknown>;
  }
  export const ContextIdFactory: { create(): object };
}
