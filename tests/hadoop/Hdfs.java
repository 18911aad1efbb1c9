import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.HdfsConfiguration;
import org.apache.hadoop.hdfs.server.datanode.DataNode;
import org.apache.hadoop.hdfs.server.namenode.NameNode;
import org.apache.hadoop.metrics2.lib.DefaultMetricsSystem;

/** Runs a new name node and one data node, and creates the file "ready" when they serve. */
public class Hdfs {
    public static void main(String[] arguments) {
        try {
            DefaultMetricsSystem.setMiniClusterMode(true);
            NameNode.format(new HdfsConfiguration());
            NameNode.createNameNode(new String[0], new HdfsConfiguration());
            var node = DataNode.createDataNode(new String[0], new HdfsConfiguration());
            var files = FileSystem.get(new HdfsConfiguration());
            for (var name : new String[] {"/tmp", "/user"}) {
                FileSystem.mkdirs(files, new Path(name), new FsPermission((short) 0777));
            }
            while (!node.isDatanodeFullyStarted(true)) {
                Thread.sleep(50);
            }
            new java.io.File("ready").createNewFile();
            Thread.sleep(Long.MAX_VALUE);
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
