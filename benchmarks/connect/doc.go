// Connect measures a file that becomes a topic, and that topic as it becomes a file again: Millstream's connectors beside the FileStream
// connectors of Apache Kafka Connect on an Apache Kafka, with the same file, one partition, one task and text as it is.
//
// How it counts:
//   - Processor time and memory are those of whole processes, from the making of a connector until its last record has arrived.
//   - Millstream is log and connector in one process. Apache's are two: its worker is shown alone, and with its broker.
//   - Each way runs twice in the same processes, and the second time counts: the JVM has compiled its code by then. Starts do not count.
//   - Memory is the most that was seen in that time. A JVM may have a heap of 1 GB, and begins with its own choice.
//   - Both have their default settings. So Millstream syncs its log and its file to the disk, and adds a header of origin to each record;
//     Kafka and the FileStream sink leave their bytes in the page cache.
//
// The file that comes out has to equal the one that went in.
package main
