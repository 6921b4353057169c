// Backup measures backups and restores against SeaweedFS, which runs on the same machine and so shares its CPUs and its disk. It needs
// the build tag integration, and the program weed.
//
// The parts:
//   - local, tiered: the rate of a first backup of a local topic, and of one that is only in the object store, whose segments are
//     verified as they are taken. Nodes with and without encryption take turns with one of -baseline. verify_mb_s is the rate of
//     `backup verify`.
//   - resume: a restore is killed when it begins the second half of the partitions, and is run again. repeated_partitions are those
//     whose segments both runs have read.
//   - memory: the most anonymous memory of the node during an encrypted backup, and of the commands that verify and restore it. Then
//     the same with four times the records.
//
// -profiles DIR adds untimed backups to local and tiered, and writes a CPU profile of the encrypting node for each.
package main
