// Connect measures copying a file to a topic, and that topic back to a file. It compares Millstream's connectors with the
// FileStream connectors of Apache Kafka Connect on Apache Kafka, with the same file, one partition, one task and unconverted
// text.
//
// Method:
//   - CPU time and memory are those of whole processes, from the creation of a connector until its last record has arrived.
//   - Millstream runs log and connector in one process. Apache Kafka needs two: its worker is reported alone, and with its
//     broker.
//   - Each direction runs twice in the same processes. The second run counts, because the JVM has compiled its code by then.
//     Startup is not measured.
//   - Memory is the peak during that time. A JVM may have a heap of 1 GB, and chooses its initial size.
//   - Both have their default settings. So Millstream syncs its log and its file to the disk, and adds an origin header to each
//     record; Kafka and the FileStream sink leave their bytes in the page cache.
//
// The output file must equal the input file.
package main
