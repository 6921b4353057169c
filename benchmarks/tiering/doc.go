// Tiering measures tiered storage against SeaweedFS, which runs on the same machine and so shares its CPUs and its disk. It needs
// the build tag integration, and the program weed.
//
// The parts:
//   - scan: a Kafka consumer reads a topic that is only in the store, from a restarted node with an empty cache. The baseline is ten
//     parallel GETs of 8 MiB each over the same objects. Both run again through a proxy that adds 30 ms to each request. A scan of
//     a local topic shows what the consumer itself can take.
//   - produce: a producer writes as fast as it can to a local topic, and to a tiered one. uploaded_share is the upload rate
//     divided by its rate: below 1, the upload lag grows. lag_mb is what waits when the producer ends, and catch_up_s the time until
//     that is uploaded. Uploads yield to a burst only, so the ratio of the rates falls as -mb grows.
//   - move: the only replica of a large partition with 200 MB local moves to another node, at the default throttle.
//   - memory: the node's live heap with a number of small remote segments, and with ten times as many.
//   - partitions: heap and CPU of 10,000 idle partitions before and after tiering is turned on, and the time for all their uploads.
package main
