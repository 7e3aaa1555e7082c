import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command-line tools in one JVM, because starting it takes longer than most commands.
 *
 * <p>Each input line has a class name and its arguments, separated by tabs. Each output line has the exit
 * status, a space, and everything that the tool printed, in Base64.
 */
public final class Tools {
  private Tools() {}

  public static void main(String[] unused) throws IOException, ReflectiveOperationException {
    PrintStream results = System.out;
    var printed = new ByteArrayOutputStream();
    System.setOut(new PrintStream(printed, true, StandardCharsets.UTF_8));
    System.setErr(System.out);
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split("\t");
      int status = run(words[0], Arrays.copyOfRange(words, 1, words.length));
      results.println(status + " " + Base64.getEncoder().encodeToString(printed.toByteArray()));
      printed.reset();
    }
  }

  private static int run(String tool, String[] arguments) throws ReflectiveOperationException {
    var status = new CompletableFuture<Integer>();
    Exit.setExitProcedure((code, message) -> {
      status.complete(code);
      throw new Error("the tool has exited");
    });
    try {
      Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) arguments);
    } catch (InvocationTargetException error) {
      if (status.complete(1)) error.getCause().printStackTrace();
    }
    return status.getNow(0);
  }
}
