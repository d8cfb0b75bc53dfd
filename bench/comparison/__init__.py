"""The servers, samples and tables of `make benchmark`, whose parts are in `scripts/benchmark/`."""
