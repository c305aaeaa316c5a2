package main

import "bytes"

// chartArchive packages the Helm chart with the build's version, which is also its default image tag.
func chartArchive(s source, b build) ([]byte, error) {
	chart, err := readTree(s.asset("chart"))
	if err != nil {
		return nil, err
	}
	for i, f := range chart {
		if f.name == "Chart.yaml" {
			chart[i].data = bytes.ReplaceAll(f.data, []byte("0.0.0-devel"), []byte(b.version))
		}
	}
	return chart.under("sluice").tarGzip(b.time)
}
