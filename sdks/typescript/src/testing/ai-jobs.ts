// What the tests of `@corvo/sdk/ai` share: both supported versions of the AI SDK.
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import * as ai7 from "ai";
import { MockLanguageModelV4 } from "ai/test";
import * as ai6 from "ai-6";
import { MockLanguageModelV3 } from "ai-6/test";
import { createOpenAICompatible as createOpenAICompatible2 } from "openai-compatible-2";
import { durableFunctions } from "../ai/settings.js";
import type { Durable, DurableOptions } from "../ai.js";
import type { JobContext } from "../index.js";

/** The tests are written with the types of version 7. */
export const versions = [
  {
    version: 6,
    ai: ai6 as unknown as typeof ai7,
    Mock: MockLanguageModelV3 as unknown as typeof MockLanguageModelV4,
    createProvider: createOpenAICompatible2 as unknown as typeof createOpenAICompatible,
    packages: ["ai-6", "openai-compatible-2"],
  },
  {
    version: 7,
    ai: ai7,
    Mock: MockLanguageModelV4,
    createProvider: createOpenAICompatible,
    packages: ["ai", "@ai-sdk/openai-compatible"],
  },
].map((one) => ({
  ...one,
  durable: (job: JobContext, options: DurableOptions = {}): Durable => durableFunctions(one.ai, job, options),
}));
