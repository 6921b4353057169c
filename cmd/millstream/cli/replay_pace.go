package cli

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// pace computes when the records of a replay are due. It reads no clock.
//
// The schedule is relative to the first record, so a wait that took too long is made up for, and errors do not accumulate. A
// record that is older than an earlier one, or has no timestamp, is due together with its predecessor.
type pace struct {
	speed  float64       // +Inf: no waiting
	maxGap time.Duration // the longest wait; 0: no limit

	began    time.Time // zero until the first record with a timestamp
	latestMs int64
	elapsed  float64 // seconds from began to the due time of the latest record
}

// longestReplay keeps timestamps that are very far apart from overflowing a Duration.
const longestReplay = 100 * 365 * 24 * time.Hour

// wait takes the timestamp of the next record, and returns how long from now it has to wait.
func (p *pace) wait(now time.Time, timestampMs int64) time.Duration {
	switch {
	case timestampMs < 0:
		return 0
	case p.began.IsZero():
		p.began, p.latestMs = now, timestampMs
	case timestampMs > p.latestMs:
		gap := float64(timestampMs-p.latestMs) / 1000 / p.speed
		if p.maxGap > 0 {
			gap = min(gap, p.maxGap.Seconds())
		}
		p.latestMs, p.elapsed = timestampMs, min(p.elapsed+gap, longestReplay.Seconds())
	}
	return max(0, time.Duration(math.Round(p.elapsed*float64(time.Second)))-now.Sub(p.began))
}

// parseSpeed reads 10x, 0.5x, the same without the x, and max.
func parseSpeed(text string) (float64, error) {
	word := strings.ToLower(strings.TrimSpace(text))
	if word == "max" {
		return math.Inf(1), nil
	}
	speed, err := strconv.ParseFloat(strings.TrimRight(word, "x×"), 64)
	if err != nil || math.IsNaN(speed) || speed <= 0 {
		return 0, usage("--speed %q is not a valid speed", text).hint("1x, 10x, 0.5x or max")
	}
	return speed, nil
}
