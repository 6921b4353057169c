package topology

// MaxRecordBytes bounds what one input record may write to topics and stores, all of which is in memory until the record is done. One that
// would write more has no effect, and meets the error policy of its source. Results that become due with its time do not count.
func MaxRecordBytes(n int) BuilderOption {
	return builderOption(func(b *Builder) {
		if b.recordBytes = n; n < 1<<20 {
			b.fault(b.at, "MaxRecordBytes is %d, 1 MiB is the least", n)
		}
	})
}
