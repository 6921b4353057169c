package config

import (
	"fmt"
	"math"
	"strings"
)

// Values says in words which values a topic key or a group key takes. It returns "" for an unknown key, and for one with a syntax of
// its own, which the key's Doc describes.
func Values(name string) string {
	k, ok := keyNamed(name)
	if !ok {
		k, ok = groupKeyNamed(name)
	}
	switch {
	case !ok || k.spell != nil:
		return ""
	case k.oneOf != nil:
		return strings.Join(k.oneOf, ", ")
	case k.parts != nil:
		return "one or more of " + strings.Join(k.parts, ", ")
	case k.replicas:
		return "a list of PARTITION:NODE, or *"
	case k.kind == TypeDouble:
		return "0 to 1"
	case k.max == math.MaxInt64:
		return fmt.Sprintf("%d or more", k.min)
	}
	return fmt.Sprintf("%d to %d", k.min, k.max)
}

// Ignored reports whether a topic key is accepted only for Kafka's tools, and has no effect.
func Ignored(name string) bool {
	k, ok := keyNamed(name)
	return ok && k.idle != ""
}
