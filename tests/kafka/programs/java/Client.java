import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The commands of support/clients.py, with kafka-clients. */
public final class Client {
  private Client() {}

  public static void main(String[] arguments) {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", arguments[1]));
    String topic = arguments[2];
    if (arguments.length > 3) settings.put("group.id", arguments[3]);
    if (arguments.length > 4) settings.put("group.protocol", arguments[4]);
    switch (arguments[0]) {
      case "produce" -> produce(settings, topic);
      case "consume" -> consume(settings, topic);
      case "share" -> share(settings, topic);
      case "transact" -> transact(settings, topic);
      default -> throw new IllegalArgumentException("unknown command " + arguments[0]);
    }
  }

  private static void produce(Map<String, Object> settings, String topic) {
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
      input.lines().map(line -> line.split(" ")).forEach(words ->
          producer.send(new ProducerRecord<>(topic, words[0], words[1]), (stored, error) -> {
            if (error != null) fail(error);
            show(stored.partition(), stored.offset(), words[0], words[1]);
          }));
    }
  }

  private static void consume(Map<String, Object> settings, String topic) {
    settings.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      pollUntilInputEnds(consumer::poll);
    }
  }

  private static void share(Map<String, Object> settings, String topic) {
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      pollUntilInputEnds(consumer::poll);
    }
  }

  private static void transact(Map<String, Object> settings, String topic) {
    settings.put("transactional.id", topic);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      producer.send(new ProducerRecord<>(topic, "key", "value"));
      producer.commitTransaction();
    }
  }

  private static void pollUntilInputEnds(Function<Duration, ConsumerRecords<String, String>> poll) {
    var inputEnd = CompletableFuture.runAsync(() -> {
      try {
        System.in.readAllBytes();
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    });
    while (!inputEnd.isDone()) {
      for (var record : poll.apply(Duration.ofMillis(100))) {
        show(record.partition(), record.offset(), record.key(), record.value());
      }
    }
  }

  private static void show(int partition, long offset, String key, String value) {
    System.out.println(partition + " " + offset + " " + key + " " + value);
  }

  private static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
