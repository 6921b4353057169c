package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// recentCommits is how far back changes count without CI_BASE.
const recentCommits = 20

// changes are the changed files, commit by commit from the newest. What is not committed comes first.
type changes [][]string

// changedFiles lists what has changed in a repository since base, or in the last commits where base is empty.
func changedFiles(repository, base string) (changes, error) {
	span := "--max-count=" + strconv.Itoa(recentCommits)
	if base != "" {
		commit, err := output(repository, "git", "rev-parse", "--verify", "--end-of-options", base+"^{commit}")
		if err != nil {
			return nil, fmt.Errorf("CI_BASE=%q is no commit of this clone; fetch it, or unset the variable: %w", base, err)
		}
		span = commit + "..HEAD"
	}
	var parts []string
	for _, words := range [][]string{
		{"diff", "--name-only", "--no-renames", "HEAD"},
		{"ls-files", "--others", "--exclude-standard"},
		{"log", "--first-parent", "--diff-merges=first-parent", "--name-only", "--no-renames", "--format=%x00", span},
	} {
		text, err := output(repository, append([]string{"git", "-c", "core.quotePath=false"}, words...)...)
		if err != nil {
			return nil, err
		}
		parts = append(parts, text)
	}
	var all changes
	for commit := range strings.SplitSeq(strings.Join(parts, "\n"), "\x00") {
		all = append(all, slices.DeleteFunc(strings.Split(commit, "\n"), func(file string) bool {
			hasSuite := file == "docs/start/tutorial.md" || file == "docs/start/dbt.md"
			checkedInEveryRun := strings.HasSuffix(file, ".md") && !hasSuite
			return file == "" || checkedInEveryRun
		}))
	}
	return all, nil
}

// firstSeed is the beginning of the commit's hash as a number, unless CI_SEED has one. It is never 0, which tests read as no
// seed.
func firstSeed(repository string) (int, error) {
	if text := os.Getenv("CI_SEED"); text != "" {
		seed, err := strconv.Atoi(text)
		if err != nil || seed < 1 {
			return 0, fmt.Errorf("CI_SEED=%q is no seed: give a whole number from 1", text)
		}
		return seed, nil
	}
	hash, err := output(repository, "git", "rev-parse", "HEAD")
	if err != nil {
		return 0, fmt.Errorf("the gate runs in a git clone: %w", err)
	}
	seed, err := strconv.ParseInt(hash[:7], 16, 0)
	return max(int(seed), 1), err
}

// output runs a program in a folder and returns what it prints.
func output(dir string, words ...string) (string, error) {
	var errs bytes.Buffer
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Stderr = dir, &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(words, " "), err, bytes.TrimSpace(errs.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}
