import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Files;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.DelegateToFileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.RawLocalFileSystem;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;
import org.apache.hadoop.yarn.conf.YarnConfiguration;
import org.apache.hadoop.yarn.server.nodemanager.NodeManager;
import org.apache.hadoop.yarn.server.resourcemanager.ResourceManager;

/** Runs a ResourceManager and one NodeManager, and creates the file "ready" when they serve. */
public class Yarn {
    public static void main(String[] arguments) {
        try {
            Thread.currentThread().setContextClassLoader(Yarn.class.getClassLoader());
            DefaultMetricsSystem.setMiniClusterMode(true);
            for (var daemon : java.util.List.of(new ResourceManager(), new NodeManager())) {
                daemon.init(new YarnConfiguration());
                daemon.start();
            }
            new java.io.File("ready").createNewFile();
            Thread.sleep(Long.MAX_VALUE);
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    /** The local disk. Without its native library, Hadoop would start `chmod` for each file of an environment. */
    public static class Disk extends DelegateToFileSystem {
        public Disk(URI uri, Configuration settings) throws IOException, URISyntaxException {
            super(uri, new RawLocalFileSystem() {
                @Override
                public void setPermission(Path path, FsPermission mode) throws IOException {
                    Files.setAttribute(pathToFile(path).toPath(), "unix:mode", (int) mode.toShort());
                }
            }, settings, "file", false);
        }
    }
}
