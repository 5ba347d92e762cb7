// Runs BullMQ's and Corvo's NestJS modules in one application, and prints what they do. The test puts the example of
// docs/migration/bullmq.md in front of this code, which uses its imports and classes.
import { OnWorkerEvent as OnCorvoEvent } from "@corvo/sdk/nestjs";
import { BullModule, InjectQueue, OnWorkerEvent, Processor, WorkerHost } from "@nestjs/bullmq";
import { NestFactory } from "@nestjs/core";

const [inBullMq, inCorvo, inAnyQueue] = [1, 2, 3].map(() => Promise.withResolvers());

@Processor("emails", { concurrency: 1 })
class OldEmails extends WorkerHost {
  @InjectQueue("emails") declare queue;

  async process(job) {
    return `Sent a welcome email to ${job.data.to}`;
  }

  @OnWorkerEvent("completed")
  onCompleted(job) {
    inBullMq.resolve([job.returnvalue, job.opts.attempts]);
  }
}

@Injectable()
class Listener {
  @OnCorvoEvent("acked", welcomeEmail)
  onWelcome({ job }) {
    inCorvo.resolve(job.id);
  }

  @OnCorvoEvent("acked")
  onAny({ job }) {
    inAnyQueue.resolve(job.id);
  }
}

@Module({
  imports: [
    AppModule,
    BullModule.forRoot({ connection: JSON.parse(process.argv[2]) }),
    BullModule.registerQueue({ name: "emails", defaultJobOptions: { attempts: 1 } }),
  ],
  providers: [OldEmails, Listener],
})
class BothModule {}

const app = await NestFactory.createApplicationContext(BothModule, { logger: ["error"] });
await app.get(OldEmails).queue.add("welcome", { to: "ada" });
await app.get(Emails).sendWelcome("ada");
await inAnyQueue.promise;
const { result, maxAttempts } = await app.get(CorvoClient).finished(await inCorvo.promise);
console.log(JSON.stringify([await inBullMq.promise, [result, maxAttempts]]));
await app.close();
