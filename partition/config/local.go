package config

// IsLocal reports whether a topic setting only says how this cluster stores the records. A mirror leaves those to the operator.
func IsLocal(key string) bool {
	switch key {
	case KeyRemoteStorage, KeyRemoteCopyOff, KeyRemoteDeleteOff, KeyLocalRetentionMs, KeyLocalRetention, KeyThrottledLeaders,
		KeyThrottledFollower:
		return true
	}
	return false
}
