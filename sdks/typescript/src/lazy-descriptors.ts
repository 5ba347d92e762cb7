// Generated files decode their descriptors when they are loaded: 7 MB for services that most programs never call. In the bundle for Node,
// build.mjs gives them these functions in place of those of protobuf-es, so that a descriptor is decoded when it is first used.
import * as eager from "@bufbuild/protobuf/codegenv2";
import { lazy } from "./lazy.js";

function deferred<Arguments extends unknown[], Descriptor extends object>(make: (...all: Arguments) => Descriptor) {
  return (...all: Arguments): Descriptor => lazy(() => make(...all));
}

export const fileDesc = deferred(eager.fileDesc);
export const messageDesc = deferred(eager.messageDesc);
export const enumDesc = deferred(eager.enumDesc);
export const serviceDesc = deferred(eager.serviceDesc);
