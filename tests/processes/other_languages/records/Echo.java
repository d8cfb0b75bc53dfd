import io.littlehorse.sdk.common.config.LHConfig;
import io.littlehorse.sdk.worker.LHTaskMethod;
import io.littlehorse.sdk.worker.LHTaskWorker;
import records.Kinds;

public class Echo {
    @LHTaskMethod("echo")
    public Kinds echo(Kinds kinds) {
        return kinds;
    }

    public static void main(String[] arguments) {
        new LHTaskWorker(new Echo(), "echo", new LHConfig()).start();
    }
}
