package pbio_spark;

import java.io.File;
import java.net.URL;
import org.apache.spark.SparkContext;

/** Executors need the adapter's jar for its readers. */
final class Executors {
    /** The driver keeps the jar when its context is stopped; the executors of the next one lack it. */
    static void sendJar() {
        SparkContext context = (SparkContext) org.apache.spark.SparkContext$.MODULE$.getActive().get();
        URL jar = Executors.class.getProtectionDomain().getCodeSource().getLocation();
        String name = new File(jar.getPath()).getName();
        if (!context.listJars().mkString(",").contains(name)) context.addJar(jar.toString());
    }
}
