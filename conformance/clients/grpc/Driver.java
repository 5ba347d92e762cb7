// Plays the commands of drivers.ts with grpc-java and its default options.
import com.corvo.v1.*;
import io.grpc.*;
import io.grpc.stub.*;

Channel channel;
WorkerServiceGrpc.WorkerServiceBlockingV2Stub client;
int retries = 0;

<T> T call(Callable<T> call) throws Exception {
  for (; ; retries++) {
    try {
      return call.call();
    } catch (StatusException error) {
      if (!Set.of("UNAVAILABLE", "UNKNOWN", "INTERNAL", "CANCELLED").contains(error.getStatus().getCode().name())) throw error;
    }
    Thread.sleep(100);
  }
}

String newId() {
  return UUID.randomUUID().toString();
}

int stream(String queue, int count) throws Exception {
  var frames = client.streamLifecycle();
  var job = EnqueueRequest.newBuilder().setQueue(queue);
  int enqueued = 0;
  for (int i = 0; i < count + 8; i++) {
    if (i >= 8) enqueued += frames.read().getEnqueuedJobIdsCount();
    var frame = LifecycleStreamRequest.newBuilder().setRequestId(i);
    if (i % 20 == 0) frame.addEnqueues(job);
    if (i < count) frames.write(frame.build());
  }
  frames.halfClose();
  return enqueued;
}

String enqueue(String queue) throws Exception {
  var request = EnqueueRequest.newBuilder().setQueue(queue).setRequestId(newId()).build();
  return call(() -> client.enqueue(request)).getJobId();
}

String work(String queue) throws Exception {
  var fetch = FetchRequest.newBuilder().addQueues(queue).setLeaseDuration(60).setRequestId(newId()).build();
  var job = call(() -> client.fetch(fetch));
  var ack = AckRequest.newBuilder().setJobId(job.getJobId()).setFence(job.getFence()).setRequestId(newId()).build();
  call(() -> client.ack(ack));
  return job.getJobId();
}

int unknown(String path) {
  var method = WorkerServiceGrpc.getAckMethod().toBuilder().setFullMethodName(path.substring(1)).build();
  try {
    ClientCalls.blockingUnaryCall(channel, method, CallOptions.DEFAULT, AckRequest.getDefaultInstance());
    return 0;
  } catch (StatusRuntimeException error) {
    return error.getStatus().getCode().value();
  }
}

void main(String[] args) throws Exception {
  var headers = new Metadata();
  headers.put(Metadata.Key.of("x-api-key", Metadata.ASCII_STRING_MARSHALLER), args[1]);
  headers.put(Metadata.Key.of("x-corvo-proxy-stream", Metadata.ASCII_STRING_MARSHALLER), "1");
  channel = Grpc.newChannelBuilder(args[0], InsecureChannelCredentials.create())
      .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
      .build();
  client = WorkerServiceGrpc.newBlockingV2Stub(channel);
  for (String line; (line = IO.readln()) != null; ) {
    var words = line.split(" ");
    int count = Integer.parseInt(words[2]);
    Object result = null;
    switch (words[0]) {
      case "stream" -> result = stream(words[1], count);
      case "unknown" -> result = unknown(words[1]);
      default -> {
        for (int i = 0; i < count; i++) result = words[0].equals("work") ? work(words[1]) : enqueue(words[1]);
      }
    }
    IO.println(result + " " + retries);
  }
}
