package topology

// MaxRecordBytes limits what one input record may write to topics and state stores, all of which stays in memory until the record
// is done. A record that would write more has no effect, and goes to the error policy of its source. Results that its event time
// makes due, such as closed windows, do not count.
func MaxRecordBytes(n int) BuilderOption {
	return builderOption(func(b *Builder) {
		b.recordBytes = n
		if n < 1<<20 {
			b.fault(b.at, "MaxRecordBytes is %d, 1 MiB is the least", n)
		}
	})
}

// LargeRows creates repartition topics and changelogs for records of up to 10 MiB, instead of the cluster's default size.
func LargeRows() BuilderOption { return builderOption(func(b *Builder) { b.largeRows = true }) }
