// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// sample is a line of promtool tsdb dump, such as {__name__="holdfast_leader", pod="a"} 1 1787000000123.
var sample = regexp.MustCompile(`(?m)^\{__name__="(\w+)"(?:, )?(.*)\} (\S+) (\d+)$`)

// jitter is how many milliseconds too soon a scrape may be.
const jitter = 100

// printSeries prints the samples in a stopped server's data directory in the format of promtool's tests.
func printSeries(ctx context.Context, server *cluster.Prometheus, to io.Writer) error {
	dump := exec.CommandContext(ctx, server.Promtool, "tsdb", "dump", `--match={__name__=~"holdfast_.+"}`, server.Data)
	dump.Stderr = os.Stderr
	text, err := dump.Output()
	if err != nil {
		return fmt.Errorf("promtool tsdb dump: %w", err)
	}
	series, err := parseDump(text)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	fmt.Fprintf(&out, "# Metrics of a lab with incidents. Written by: go run ./test/packaging/dashboard/record\n"+
		"# Timestamps are in seconds since the first scrape.\ninterval: %s\ninput_series:\n", cluster.ScrapeInterval)
	for _, name := range slices.Sorted(maps.Keys(series)) {
		fmt.Fprintf(&out, "- {series: '%s', values: '%s'}\n", name, compress(series[name]))
	}
	_, err = to.Write(out.Bytes())
	return err
}

// parseDump returns the values of each series, one for each scrape. A missing value is "_".
func parseDump(text []byte) (map[string][]string, error) {
	lines := sample.FindAllSubmatch(text, -1)
	if len(lines) == 0 {
		return nil, fmt.Errorf("promtool tsdb dump printed no samples that this command can read: %.200q", text)
	}
	times := make([]int64, len(lines))
	for i, line := range lines {
		var err error
		if times[i], err = strconv.ParseInt(string(line[4]), 10, 64); err != nil {
			return nil, err
		}
	}
	start, series := slices.Min(times), map[string][]string{}
	for i, line := range lines {
		metric, value := string(line[1]), string(line[3])
		scrape := int((times[i] - start + jitter) / cluster.ScrapeInterval.Milliseconds())
		name := metric + "{" + string(line[2]) + "}"
		for len(series[name]) < scrape {
			series[name] = append(series[name], "_")
		}
		if strings.HasSuffix(metric, "_timestamp_seconds") {
			value = sinceStart(value, start)
		}
		if value == "NaN" { // the series has ended
			value = "stale"
		}
		series[name] = append(series[name][:scrape], value)
	}
	return series, nil
}

// sinceStart converts seconds since the epoch, because promtool's tests begin at 0.
func sinceStart(seconds string, start int64) string {
	at, err := strconv.ParseFloat(seconds, 64)
	if err != nil || at == 0 {
		return seconds
	}
	return strconv.FormatFloat(at-float64(start)/1000, 'f', 1, 64)
}

// compress writes runs of a value as promtool reads them: 1x3 is four ones, and _x3 is three missing values.
func compress(values []string) string {
	var runs []string
	for i := 0; i < len(values); {
		end := i + 1
		for end < len(values) && values[end] == values[i] {
			end++
		}
		run, n := values[i], end-i
		if run == "_" {
			run += "x" + strconv.Itoa(n)
		} else if n > 1 {
			run += "x" + strconv.Itoa(n-1)
		}
		runs, i = append(runs, run), end
	}
	return strings.Join(runs, " ")
}
