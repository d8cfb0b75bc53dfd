/** Line icons on a grid of 16 by 16. */

const RING = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5";

export const ICONS = {
  runs: `${RING}M6.75 5.5v5l3.75-2.5z`,
  incidents: "M8 2l6.25 11.25H1.75zM8 6.5v3M8 11.4v.1",
  workflows: "M5.75 1.75h4.5v3.5h-4.5zM1.75 10.75h4.5v3.5h-4.5zM9.75 10.75h4.5v3.5h-4.5zM8 5.25V8M4 10.75V8h8v2.75",
  queues: "M2.25 4v8M5.25 4v8M8.25 4v8M11.25 5.5L13.75 8l-2.5 2.5",
  workers:
    "M4 4h8v8H4zM6.75 6.75h2.5v2.5h-2.5zM6 1.75V4M10 1.75V4M6 12v2.25M10 12v2.25M1.75 6H4M1.75 10H4M12 6h2.25M12 10h2.25",
  person: "M8 2a2.75 2.75 0 1 0 0 5.5a2.75 2.75 0 0 0 0-5.5M2.75 14c.4-2.6 2.4-4 5.25-4s4.85 1.4 5.25 4",
  event: "M9 1.75L3.25 9h4.25l-.5 5.25L12.75 7H8.5z",
  schedules: "M2.25 3.25h11.5v10.5H2.25zM2.25 6.75h11.5M5.25 1.75v2.75M10.75 1.75v2.75",
  access: "M8 1.75l5.25 2v4c0 3-2 5.3-5.25 6.5c-3.25-1.2-5.25-3.5-5.25-6.5v-4zM6 8l1.5 1.5L10.25 6.5",
  cluster: "M2.25 2.25h11.5v4.5H2.25zM2.25 9.25h11.5v4.5H2.25zM4.75 4.5h.1M4.75 11.5h.1",
  task: "M2.25 2.75h11.5v10.5H2.25zM5 6l2 2l-2 2M8.75 10.25H11",
  clock: `${RING}M8 4.5V8l2.25 1.5`,
  wait: "M4 2h8M4 14h8M5 2v2.5L8 8l3-3.5V2M5 14v-2.5L8 8l3 3.5V14",
  undo: "M5.5 2.75l-3 3l3 3M2.5 5.75h7a3.75 3.75 0 0 1 0 7.5H6",
  retry: "M13.25 2.5V6h-3.5M13 6a5.5 5.5 0 1 0 .3 3.5",
  parallel: "M8 1.75V5M3 14.25V8l5-3l5 3v6.25M8 5v9.25",
  publish: "M14 2L2 6.75l5 2.25l2.25 5zM14 2L7 9",
  code: "M5.25 4.5L1.75 8l3.5 3.5M10.75 4.5l3.5 3.5l-3.5 3.5",
  check: "M3.25 8.5l3 3l6.5-7",
  cross: "M4 4l8 8M12 4l-8 8",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  plus: "M8 3v10M3 8h10",
  minus: "M3 8h10",
  fit: "M2.25 6V2.25H6M10 2.25h3.75V6M13.75 10v3.75H10M6 13.75H2.25V10",
  target: "M8 3.75a4.25 4.25 0 1 0 0 8.5a4.25 4.25 0 0 0 0-8.5M8 1.25v2.5M8 12.25v2.5M1.25 8h2.5M12.25 8h2.5M8 8h.05",
  search: "M7 2.25a4.75 4.75 0 1 0 0 9.5a4.75 4.75 0 0 0 0-9.5M10.5 10.5l3.5 3.5",
};

export type IconName = keyof typeof ICONS;

/** A decoration: the text beside it must carry the meaning. */
export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={ICONS[name]} />
    </svg>
  );
}
