// The guide's recipe
const { data: run } = await konik.POST("/v1/workflows/book", {
  params: { query: { wait: 30 } },
  body: { booking: { movement: { kind: "refund", cents: 5 }, remark: null, lines: [] } },
});
console.log(`${run?.result?.kind}\n${run?.result?.text}`);
