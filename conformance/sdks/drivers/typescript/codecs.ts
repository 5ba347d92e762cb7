// The codecs that a case asks for.
import { type Codec, encryption, offload } from "@corvo/sdk";

export interface CodecWords {
  keys?: Record<string, number>;
  keyId?: string;
  keyTag?: string;
  aboveBytes?: number;
  failedPuts?: number;
}

export function codecsOf({ keys, keyId, keyTag = "", aboveBytes, failedPuts = 0 }: CodecWords): Codec[] {
  const objects = new Map<string, Uint8Array>();
  const key = (id: string) => (keys?.[id] === undefined ? undefined : Buffer.alloc(32, keys[id]));
  async function put(name: string, bytes: Uint8Array): Promise<void> {
    if (failedPuts-- > 0) throw new Error("the store is down");
    objects.set(name, bytes);
  }
  const get = async (name: string) => objects.get(name) ?? Promise.reject(new Error("the store is down"));
  return [
    ...(keys ? [encryption({ keyId: keyId ?? (({ tags }) => tags[keyTag] as string), key })] : []),
    ...(aboveBytes ? [offload({ put, get, aboveBytes })] : []),
  ];
}
